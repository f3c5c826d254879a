"""The durable step engine, which threaded and asyncio handlers share.

A handler makes its calls through a `Caller`, on its own thread or event loop. Everything else runs on the
background loop: a `Run` manages the lease and the slot, and its `Ledger` decides what each call gets.
The parts of a run are listed in docs/internals/architecture.md.
"""
