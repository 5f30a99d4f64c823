"""Offline verification of receipts and balance proofs, by the project's independent verifier."""
import functools
import importlib
import importlib.util
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from decimal import Decimal
from pathlib import Path
from types import ModuleType
from typing import Any, Optional, Union

from .answers import read
from .errors import BankError, WrongUsage


class InvalidProof(BankError):
    """The proof was altered, was damaged in transit, or is not checkable with these keys. The message says which."""


@dataclass(frozen=True)
class ProvenMovement:
    """Money that a receipt proves to have been moved, held or released."""

    kind: str  # moved: "transfer", "draw", "capture", "partial_capture", "refund"; not moved: "hold", "adjust", "void"
    from_: str
    to: str
    amount: Decimal
    asset: Optional[str] = None
    memo: str = ""
    hold: Optional[str] = None  # the hold that it belongs to
    refunds: Optional[str] = None  # the payment that it refunds
    force: bool = False


@dataclass(frozen=True)
class Verdict:
    """What a valid proof proves. A refusal and a hold have valid receipts too: check `id` and `movements`."""

    kind: str  # "receipt" or "balance"
    summary: str  # a sentence for the customer
    height: int
    time_ms: int
    id: Optional[str] = None  # of a receipt's request
    outcome: Optional[str] = None  # "committed", or the refusal code
    movements: list[ProvenMovement] = field(default_factory=list)
    account: Optional[str] = None  # of a balance proof, or of a receipt that has only this account's movements
    balance: Optional[Decimal] = None  # also None if the account did not exist
    asset: Optional[str] = None  # of the balance
    fields: Mapping[str, Any] = field(default_factory=dict, repr=False)  # all of `bankctl -o json verify-receipt`
    notice: Optional[str] = None  # a sentence, if signers have since left and could have backdated the proof


def verify(proof: Union[str, bytes], keys: Union[str, bytes], request: Union[str, bytes, None] = None) -> Verdict:
    """Verifies a receipt or a balance proof against the contents of a keys file, without a network.

    `request` is needed if the receipt has only the hash of a long request; see `Bank.receipt_request`.

    Raises `InvalidProof`, or `WrongUsage` if there is no verdict: `request` is missing or does not apply, or the proof
    is of a newer version (`unsupported`).
    """
    verifier = _verifier()
    try:
        fields = verifier.verify(proof, keys, request)
    except verifier.Invalid as error:
        raise InvalidProof(str(error), "invalid_proof") from None
    except verifier.Newer as error:
        raise WrongUsage(str(error), "unsupported") from None
    except verifier.Usage as error:
        if request is not None:
            raise WrongUsage(str(error), "bad_argument") from None
        raise WrongUsage("this receipt has only the hash of its request: also pass bank.receipt_request(id), or use "
                         "bank.receipt(id, account=...)", "request_needed") from None
    proven = fields.get("request", {})
    return replace(read(Verdict, {"id": proven.get("id"), "outcome": proven.get("outcome"), **fields}), fields=fields)


@functools.cache
def _verifier() -> ModuleType:
    """verifier/verify.py: the copy that the build put into this package or, in a checkout, the original."""
    name = f"{__package__}._verifier"
    if importlib.util.find_spec(name):
        return importlib.import_module(name)
    spec = importlib.util.spec_from_file_location(name, Path(__file__).resolve().parent / "../../../verifier/verify.py")
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
