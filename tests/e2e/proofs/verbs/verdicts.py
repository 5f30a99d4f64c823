"""Prints the verdict of verify.py on each argument list in a JSON file, for facts.rs. One process saves time."""
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4] / "verifier/tests"))
from common import verify


def verdict(call: list[str]) -> dict:
    try:
        fields = verify.verify(*(Path(file).read_bytes() for file in call[1::2]))
    except verify.Invalid:
        return {"exit": 6}
    except verify.Usage:
        return {"exit": 2}
    _, facts = verify.run(verify.arguments(call)).split("\n\n")
    return {"exit": 0, "fields": fields, "facts": facts.split("\n")}


print(json.dumps([verdict(call) for call in json.loads(Path(sys.argv[1]).read_bytes())]))
