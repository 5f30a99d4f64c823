"""An mdBook preprocessor that brings the pages from outside docs/, such as the clients' READMEs, into the site.

The pages link to each other by their paths in the repository, so that they can be read there. This gives each a place
in the site, and rewrites the links. Any other file that a page links to, such as an example program, gets a page with
its text and a download.
"""

import base64
import json
import posixpath
import re
import sys
from collections.abc import Iterator
from pathlib import Path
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


def source_page(path: str) -> str:
    return f"source/{path.replace('.', '-')}.md"


def source_chapter(path: str) -> dict[str, Any]:
    """The page of a file, or of a directory's files. A preprocessor can add only pages, so downloads are embedded."""
    files = sorted(filter(Path.is_file, Path(path).iterdir())) if Path(path).is_dir() else [Path(path)]
    content = f"# {path}\n"
    for file in files:
        data = file.read_bytes()
        url = f"data:application/octet-stream;base64,{base64.b64encode(data).decode()}"
        language = {".py": "python", ".toml": "toml", ".rs": "rust,ignore"}.get(file.suffix, "text")
        content += f'\n<a download="{file.name}" href="{url}">Download {file.name}</a>\n'
        content += f"\n``````{language}\n{data.decode()}\n``````\n"
    return {"Chapter": {"name": path, "content": content, "number": None, "sub_items": [], "parent_names": [],
                        "path": source_page(path), "source_path": source_page(path)}}


def relink(content: str, page: str, pages: set[str], sources: set[str]) -> str:
    """Rewrites a page's links, and adds the files that need a page of their own to `sources`."""
    def replace(match: "re.Match[str]") -> str:
        if not match["file"] or ":" in match["file"]:
            return match[0]
        target = posixpath.normpath(posixpath.join(posixpath.dirname(page), match["file"]))
        if target in pages or target.startswith("docs/"):
            place = site_path(target)
        else:
            sources.add(target)
            place = source_page(target)
        url = posixpath.relpath(place, posixpath.dirname(site_path(page)) or ".")
        return f"{match['image']}[{match['text']}]({url}{match['anchor'] or ''})"

    return CODE_OR_LINK.sub(replace, content)


def main() -> None:
    # mdBook first asks whether the renderer is supported.
    if sys.argv[1:2] == ["supports"]:
        return
    _, book = json.load(sys.stdin)
    pages = {posixpath.normpath(f"docs/{chapter['path']}"): chapter for chapter in chapters(book["items"])}
    sources: set[str] = set()
    for path, chapter in pages.items():
        chapter["content"] = relink(chapter["content"], path, set(pages), sources)
        chapter["path"] = site_path(path)
    book["items"] += [{"PartTitle": "Examples and other files"}, *map(source_chapter, sorted(sources))]
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
