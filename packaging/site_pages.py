"""An mdBook preprocessor that brings the pages from outside docs/, such as the clients' READMEs, into the site.

The pages link to each other by their paths in the repository, so that they can be read there. This gives each a place
in the site, and rewrites the links. A link to any other file, such as source code, leads to `$SOURCE_URL/PATH`, and
becomes plain text if that variable is not set.
"""

import json
import os
import posixpath
import re
import sys
from collections.abc import Iterator
from typing import Any

# Code is matched too, so that what looks like a link in it stays as it is.
CODE_OR_LINK = re.compile(r"^```.*?^```|(?P<image>!?)\[(?P<text>[^\[\]]*)\]\((?P<file>[^)#\s]+)(?P<anchor>#[^)]*)?\)",
                          re.DOTALL | re.MULTILINE)


def chapters(items: list[Any]) -> Iterator[dict[str, Any]]:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


def site_path(path: str) -> str:
    """The place in the site of a file in the repository."""
    if path in ("README.md", "docs/SUMMARY.md"):
        return "index.md"
    return path.removeprefix("docs/") if path.startswith("docs/") else path.replace("/README", "").lower()


def relink(content: str, page: str, pages: set[str]) -> str:
    def replace(match: "re.Match[str]") -> str:
        if not match["file"] or ":" in match["file"]:
            return match[0]
        target = posixpath.normpath(posixpath.join(posixpath.dirname(page), match["file"]))
        if target in pages or target.startswith("docs/"):
            url = posixpath.relpath(site_path(target), posixpath.dirname(site_path(page)) or ".")
        elif source := os.environ.get("SOURCE_URL"):
            url = f"{source}/{target}"
        else:
            return match["text"]
        return f"{match['image']}[{match['text']}]({url}{match['anchor'] or ''})"

    return CODE_OR_LINK.sub(replace, content)


def main() -> None:
    # mdBook first asks whether the renderer is supported.
    if sys.argv[1:2] == ["supports"]:
        return
    _, book = json.load(sys.stdin)
    pages = {posixpath.normpath(f"docs/{chapter['path']}"): chapter for chapter in chapters(book["items"])}
    for path, chapter in pages.items():
        chapter["content"] = relink(chapter["content"], path, set(pages))
        chapter["path"] = site_path(path)
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
