"""The modules of `tests/bench/age`."""
