"""The times and sizes that several modules share."""

# A node that hangs delays a watch or a lock for this many seconds, plus the time of one attempt.
_POLL_SECONDS = 10.0
# The first wait for a lock. Its end reveals a record that is not a lock, and a cancelled caller can await it.
_FIRST_POLL_SECONDS = 0.2
# How long a release tries while the program stops. Running requests get as long after close().
_HURRIED_SECONDS = 0.3
# So many ordinary requests of an AsyncClient run at once. So many connections to a node stay open, too.
_CONNECTIONS = 32
# A connection waits so long for one address or name lookup before it tries another way, too (RFC 8305, section 5).
_HEAD_START_SECONDS = 0.25
# How often a wait looks for what cannot wake it, such as the end of a suspend.
_LOOK_SECONDS = 0.2
_REPLY_BYTES = 1 << 28
# A watch that no node lets wait asks so often.
_PAUSE_SECONDS = 1.0
_KEY_BYTES = 4096
# The most gets that share a request.
_GATHERED_KEYS = 250
# A node gives up on a gathered get after this time, so that a partition without a primary delays the others no longer.
_GATHERED_SECONDS = 1.0
# The most records of a page.
_PAGE_RECORDS = 10_000
# The memory of the records that a scan reads at one moment.
_SCAN_BYTES = 256 << 20
