"""A client of kvd's HTTP API, for Python 3.9 or later. `Client` blocks, and `AsyncClient` is for asyncio.

The guide is docs/how-to/use-python-and-node.md. MIT licence.
"""

from .api import AsyncClient
from .blocking import Client
from .errors import KvdError, _InvalidArgument
from .leases import AsyncLease, AsyncLock, AsyncRegistration, Lease, Lock, Registration
from .records import Add, Check, Delete, Expire, Operation, Page, Persist, Put, Record, Records, Result

__version__ = "0.8.0"
__all__ = ["Add", "AsyncClient", "AsyncLease", "AsyncLock", "AsyncRegistration", "Check", "Client", "Delete",
           "Expire", "KvdError", "Lease", "Lock", "Operation", "Page", "Persist", "Put", "Record", "Records",
           "Registration", "Result"]

# Pickles and tracebacks name a class by its module. That name must be the same in each release, and in the single file.
for _class in _InvalidArgument, *map(globals().get, __all__):
    if isinstance(_class, type):
        _class.__module__ = __name__
