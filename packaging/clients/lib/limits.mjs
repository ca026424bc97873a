// The times and sizes that several modules share.

/** A node that hangs delays a watch or a lock for this long, plus the time of one attempt. */
export const POLL_MS = 10_000;
/** The first wait for a lock. Its end reveals a record that is not a lock, and an aborted caller can await it. */
export const FIRST_POLL_MS = 200;
/** How long a release tries while the program stops. */
export const HURRIED_MS = 300;
/** So many ordinary requests run at once. So many connections to a node stay open, too. */
export const CONNECTIONS = 32;
/** A connection waits so long for a name lookup before it takes the last known addresses. */
export const HEAD_START_MS = 250;
/** How often a holder looks whether its host was suspended. */
export const LOOK_MS = 200;
export const DAY_MS = 86_400_000;
/** A watch that no node lets wait asks so often. */
export const PAUSE_MS = 1000;
export const KEY_BYTES = 4096;
/** The most gets that share a request. */
export const GATHERED_KEYS = 250;
/** A node gives up on a gathered get so soon, so that a partition without a primary delays the others no longer. */
export const GATHERED_MS = 1000;
/** The most records of a page. */
export const PAGE_RECORDS = 10_000;
/** The memory of the records that a scan reads at one moment. */
export const SCAN_BYTES = 256 << 20;
