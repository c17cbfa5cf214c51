"""Each fault of a store, as stores are really run: `python -m bench.stores [STORE …] [--only TEXT]`. Needs root.

A client with a pool of its own writes to the primary and reads from the replica. A fault must either give the client
the store's real error, or be refused before it is injected. Afterwards each of the client's connections must write.
The exit status is 1 if a cell is wrong. A language model wrote the clients.
"""
