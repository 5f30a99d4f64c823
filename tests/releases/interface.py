"""Extends `interface.rs`, which uses all of `lib/client` and stops compiling when a later version breaks that.

Usage: interface.py CHECKOUT >> tests/releases/interface.rs

It calls each function and method with its parameter and result types. For each type in those signatures or in their
fields, it names all public fields, methods, variants and common traits. The description comes from rustdoc's JSON.
"""

import json
import os
import subprocess
import sys
import tempfile
from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import Any

CLIENT = "raftbank_client"
CRATES = [CLIENT, *(f"raftbank_{name}" for name in ("api", "ledger", "proofs", "query", "wire", "codec", "os"))]
# Messages may be appended to these, so callers must not match them exhaustively.
PROTOCOL = {"NodeRequest", "NodeReply", "RelayRequest", "RelayReply"}
TRAITS = {name: name for name in ("Clone", "Copy", "Default", "Eq", "Ord", "Send", "Sync")} | {
    "Debug": "std::fmt::Debug",
    "Display": "std::fmt::Display",
    "Error": "std::error::Error",
    "FromStr": "std::str::FromStr",
    "Hash": "std::hash::Hash",
    "Serialize": "serde::Serialize",
}
RECORD = Path(__file__).with_suffix(".rs")

Json = dict[str, Any]
# The path at which an item is defined, which is the same in every crate's JSON, and its kind.
Key = tuple[tuple[str, ...], str]


class Workspace:
    """The documented crates, and the path under which callers import each item."""

    def __init__(self, crates: dict[str, Json]) -> None:
        self.crates = crates
        self.items: dict[Key, tuple[str, Json]] = {
            self.key(crate, int(number)): (crate, doc["index"][number])
            for crate, doc in crates.items()
            for number, path in doc["paths"].items()
            if path["crate_id"] == 0 and number in doc["index"]
        }
        self.imports: dict[Key, str] = {}
        for crate in crates:
            self.walk(crate)

    def key(self, crate: str, number: int) -> Key:
        path = self.crates[crate]["paths"].get(str(number), {"path": [], "kind": ""})
        return tuple(path["path"]), path["kind"]

    def item(self, crate: str, number: int) -> Json:
        return self.crates[crate]["index"][str(number)]

    def walk(self, root: str) -> None:
        """Visits the public modules breadth first, so that each item gets its shortest path."""
        modules = deque([(((root,), "module"), root)])
        while modules:
            module, prefix = modules.popleft()
            crate, item = self.items[module]
            for number in item["inner"]["module"]["items"]:
                child = self.item(crate, number)
                use = child["inner"].get("use")
                key = self.key(crate, use["id"] if use else number)
                if key not in self.items or key in self.imports:
                    continue
                if use and use["is_glob"]:
                    modules.appendleft((key, prefix))
                    continue
                self.imports[key] = f"{prefix}::{use['name'] if use else child['name']}"
                if key[1] == "module":
                    modules.append((key, self.imports[key]))


class Printer:
    """Writes the types of one crate's JSON as source, and collects the workspace's types among them."""

    def __init__(self, workspace: Workspace, crate: str) -> None:
        self.workspace = workspace
        self.crate = crate
        self.self_type = ""
        self.mentioned: list[Key] = []

    def path(self, path: Json) -> str:
        key = self.workspace.key(self.crate, path["id"])
        if key in self.workspace.items:
            self.mentioned.append(key)
            return self.workspace.imports[key] + self.arguments(path["args"])
        return foreign_path(key[0]) + self.arguments(path["args"])

    def arguments(self, arguments: Json | None) -> str:
        if not arguments:
            return ""
        if call := arguments.get("parenthesized"):
            return f"({', '.join(map(self.type, call['inputs']))}) -> {self.type(call['output'])}"
        angled = arguments["angle_bracketed"]
        parts = [each.get("lifetime") or self.type(each["type"]) for each in angled["args"]]
        for each in angled["constraints"]:
            parts.append(f"{each['name']} = {self.type(each['binding']['equality']['type'])}")
        return f"<{', '.join(parts)}>" if parts else ""

    def bounds(self, bounds: list[Json]) -> str:
        def one(bound: Json) -> str:
            if trait := bound.get("trait_bound"):
                return ("?" if trait["modifier"] == "maybe" else "") + self.path(trait["trait"])
            return bound["outlives"]

        return " + ".join(one(bound) for bound in bounds if "use" not in bound)

    def type(self, node: Json | None, *, is_result: bool = False) -> str:
        [(kind, inner)] = (node or {"tuple": []}).items()
        if kind in {"primitive", "generic"}:
            return self.self_type if inner == "Self" else inner
        if kind == "resolved_path":
            return self.path(inner)
        if kind == "tuple":
            return f"({''.join(f'{self.type(each)},' for each in inner)})"
        if kind == "slice":
            return f"[{self.type(inner)}]"
        if kind == "array":
            return f"[{self.type(inner['type'])}; {inner['len']}]"
        if kind == "borrowed_ref":
            lifetime = f"{inner['lifetime']} " if inner["lifetime"] else ""
            mutability = "mut " if inner["is_mutable"] else ""
            target = self.type(inner["type"])
            return f"&{lifetime}{mutability}" + (f"({target})" if " + " in target else target)
        if kind == "impl_trait":
            return "_" if is_result else f"impl {self.bounds(inner)}"
        if kind == "dyn_trait":
            return "dyn " + " + ".join(self.path(each["trait"]) for each in inner["traits"])
        if kind == "qualified_path":
            base = self.type(inner["self_type"])
            owner = f"<{base} as {self.path(inner['trait'])}>" if inner["trait"]["path"] else base
            return f"{owner}::{inner['name']}"
        raise NotImplementedError(kind)

    def generics(self, *levels: Json) -> tuple[str, str]:
        """The parameters of an `impl` and its function as one list, and their `where` clause."""
        lifetimes, types, clauses = [], [], []
        for level in levels:
            for parameter in level["params"]:
                kind = parameter["kind"]
                if "lifetime" in kind:
                    lifetimes.append(parameter["name"])
                elif not kind["type"]["is_synthetic"]:
                    types.append(f"{parameter['name']}: {self.bounds(kind['type']['bounds'])}".rstrip(": "))
            predicates = (each["bound_predicate"] for each in level["where_predicates"] if "bound_predicate" in each)
            clauses += [f"{self.type(each['type'])}: {self.bounds(each['bounds'])}" for each in predicates]
        parameters = ", ".join(lifetimes + types)
        return f"<{parameters}>" if parameters else "", f" where {', '.join(clauses)}" if clauses else ""

    def call(self, callee: str, function: Json, *outer: Json) -> str:
        generics, clause = self.generics(*outer, function["generics"])
        inputs = [f"a{at}: {self.type(each)}" for at, (_, each) in enumerate(function["sig"]["inputs"])]
        call = f"{callee}({', '.join(each.partition(':')[0] for each in inputs)})"
        is_async = function["header"]["is_async"]
        if is_async:
            # Whether a generic function's future can be sent to another thread depends on its caller.
            is_generic = ":" in generics or clause or "impl " in "".join(inputs)
            call = f"{call}.await" if is_generic else f"send({call}).await"
        result = self.type(function["sig"]["output"], is_result=True)
        head = f"{'async ' if is_async else ''}fn f{generics}({', '.join(inputs)}){clause}"
        return f"{head} {{ let _: {result} = {call}; }}"

    def pattern(self, path: str, item: Json, shape: str | Json) -> str:
        """A match arm that checks the types of the fields. It has `..` only if callers need that already."""
        [(kind, inner)] = shape.items() if isinstance(shape, dict) else [("tuple", [])]
        numbers = inner if kind == "tuple" else inner["fields"]
        is_open = is_non_exhaustive(item) or (None in inner if kind == "tuple" else inner["has_stripped_fields"])
        fields = [self.workspace.item(self.crate, number) for number in numbers if number is not None]
        bindings = [f"{field['name']}: a{at}" for at, field in enumerate(fields)] + [".."] * is_open
        checks = [f"let _: {self.type(field['inner']['struct_field'])} = a{at};" for at, field in enumerate(fields)]
        return f"{path} {{ {', '.join(bindings)} }} => {{ {' '.join(checks)} }}"

    def data(self, path: str, item: Json) -> Iterator[str]:
        """Checks the fields or variants and the traits of a struct or an enum."""
        [(kind, inner)] = item["inner"].items()
        generics, clause = self.generics(inner["generics"])
        names = ", ".join(parameter["name"] for parameter in inner["generics"]["params"])
        self.self_type = f"{path}<{names}>" if names else path
        if kind == "struct":
            arms = [self.pattern(path, item, inner["kind"])]
        else:
            variants = [self.workspace.item(self.crate, number) for number in inner["variants"]]
            arms = [
                self.pattern(f"{path}::{each['name']}", each, each["inner"]["variant"]["kind"]) for each in variants
            ]
            if is_non_exhaustive(item) or inner["has_stripped_variants"] or item["name"] in PROTOCOL:
                arms.append("_ => {}")
        separator = "\n    " if len(arms) > 1 else " "
        body = f"match value {{{separator}{separator.join(arms)} }}"
        yield f"fn f{generics}(value: {self.self_type}){clause} {{ {body} }}"
        implemented = {each["trait"]["path"] for each in self.impls(item) if each["trait"] and not each["is_negative"]}
        traits = [full for name, full in TRAITS.items() if name in implemented]
        if traits and all("lifetime" in parameter["kind"] for parameter in inner["generics"]["params"]):
            yield f"fn has<T: {' + '.join(traits)}>() {{}} fn f{generics}() {{ has::<{self.self_type}>() }}"

    def impls(self, item: Json) -> list[Json]:
        [inner] = item["inner"].values()
        blocks = (self.workspace.item(self.crate, number)["inner"]["impl"] for number in inner["impls"])
        return [block for block in blocks if not block["blanket_impl"]]

    def members(self, item: Json) -> Iterator[str]:
        """Checks the methods and constants of a type."""
        for block in self.impls(item):
            if block["trait"]:
                continue
            self.self_type = self.type(block["for"])
            for member in (self.workspace.item(self.crate, number) for number in block["items"]):
                path = f"<{self.self_type}>::{member['name']}"
                if function := member["inner"].get("function"):
                    yield self.call(path, function, block["generics"])
                else:
                    yield f"fn f() {{ let _: {self.type(member['inner']['assoc_const']['type'])} = {path}; }}"


def is_non_exhaustive(item: Json) -> bool:
    return "non_exhaustive" in item["attrs"]


def foreign_path(path: tuple[str, ...]) -> str:
    """Rustdoc gives the module that defines an item, which is often private."""
    crate, module, *_, name = (*path[:-1], "", path[-1])
    public = {"core": "std", "alloc": "std", "std": "std", "serde_core": "serde", "jiff": "jiff"}
    return f"{public[crate]}::{module}::{name}" if crate in public else f"{crate}::{name}"


def checks(workspace: Workspace) -> Iterator[str]:
    """Starts from what the client exports, and follows its signatures and the fields of their types."""
    whole_crates = (f"{CLIENT}::api::", f"{CLIENT}::ledger::")
    exported = (key for key, path in workspace.imports.items() if path.startswith(CLIENT))
    wanted = deque(key for key in exported if not workspace.imports[key].startswith(whole_crates))
    done = set()
    while wanted:
        key = wanted.popleft()
        if key in done:
            continue
        done.add(key)
        crate, item = workspace.items[key]
        path = workspace.imports[key]
        printer = Printer(workspace, crate)
        [(kind, inner)] = item["inner"].items()
        if kind == "function":
            yield printer.call(path, inner)
        elif kind == "constant":
            yield f"fn f() {{ let _: {printer.type(inner['type'])} = {path}; }}"
        elif kind == "type_alias" and not inner["generics"]["params"]:
            yield f"fn f(value: {path}) -> {printer.type(inner['type'])} {{ value }}"
        elif kind in {"struct", "enum"}:
            yield from printer.data(path, item)
            # The methods of another crate's type are checked, but lead no further: that would reach the whole ledger.
            yield from (printer if crate == CLIENT else Printer(workspace, crate)).members(item)
        else:
            yield f"use {path} as _used;"
        wanted += printer.mentioned


def additions(checkout: Path) -> str:
    """The items that the record lacks. Rustdoc's JSON is unstable, so only the recording of a release uses it."""
    unstable = {"RUSTC_BOOTSTRAP": "1", "RUSTDOCFLAGS": "-Z unstable-options --output-format json"}
    packages = [f"--package={crate.replace('_', '-')}" for crate in CRATES]
    with tempfile.TemporaryDirectory() as target:
        command = ["cargo", "doc", "--locked", "--no-deps", "--quiet", "--target-dir", target, *packages]
        subprocess.run(command, cwd=checkout, env=os.environ | unstable, check=True)
        crates = {crate: json.loads(Path(target, "doc", f"{crate}.json").read_text()) for crate in CRATES}
    # Each check has a scope of its own, so their names need not differ.
    items = dict.fromkeys(f"const _: () = {{ {check} }};\n" for check in checks(Workspace(crates)))
    recorded = RECORD.read_text()
    return "".join(item for item in items if item not in recorded)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.stdout.write(additions(Path(sys.argv[1])))
