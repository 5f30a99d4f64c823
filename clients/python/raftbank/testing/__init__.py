"""A throwaway ledger for tests."""
from .ledger import Ledger

__all__ = ["Ledger"]
