// The types of kvd.mjs. If you copy the generated kvd.mjs into a TypeScript project, put this file beside it.

export const version: string;

export type Value = string | Uint8Array;
export type Amount = number | bigint;

/** A key or a value as kvd's documents print it. */
export type Encoded = { utf8: string } | { base64: string };

/** An operation has at most one condition. All conditions refer to the state before the batch. */
export type Condition =
  | { if_version: string; if_absent?: never; if_present?: never }
  | { if_absent: true; if_version?: never; if_present?: never }
  | { if_present: true; if_version?: never; if_absent?: never };

type AnyCondition = Condition | { if_version?: never; if_absent?: never; if_present?: never };

/** `ttl` is a duration such as "30s". */
type Expiry = { ttlMs?: number; ttl?: never } | { ttl?: string; ttlMs?: never };
type Lifetime =
  | (Expiry & { lease?: never; keep_ttl?: false })
  | { lease: string; ttl?: never; ttlMs?: never; keep_ttl?: false }
  | { keep_ttl: boolean; lease?: never; ttl?: never; ttlMs?: never };
type Target = { key: string | Encoded; print_old?: boolean };

/** In a union, TypeScript would accept the fields of the other members. */
type Without<Name extends string> = { [name in Name]?: never };
type KeyOnly = Target & Without<"value" | "ttl" | "ttlMs" | "lease" | "keep_ttl" | "min" | "max">;

export type Put = { op: "put"; value: Value | Encoded } & Target & Lifetime & AnyCondition & Without<"min" | "max">;
export type Delete = { op: "delete" } & KeyOnly & AnyCondition;
export type Check = { op: "check" } & KeyOnly & Condition;

/** The amount is `value`, 1 by default. */
export type Add = { op: "add"; value?: Amount | `${bigint}`; min?: Amount | `${bigint}`; max?: Amount | `${bigint}` }
  & Target & Expiry & AnyCondition & Without<"lease" | "keep_ttl">;

/** Changes only a record's expiry. The batch fails if the key has no record. */
export type Expire = { op: "expire" } & Target & Expiry & ({ ttlMs: number } | { ttl: string }) & AnyCondition
  & Without<"value" | "lease" | "keep_ttl" | "min" | "max">;

/** Removes a record's expiry. The batch fails if the key has no record. */
export type Persist = { op: "persist" } & KeyOnly & AnyCondition;

export type Operation = Put | Delete | Add | Expire | Persist | Check;

/** What an operation of a batch has done. */
export interface Result {
  revision: string | null;
  /** The new value after an add: a number, or from 2^53 on a BigInt. */
  sum: Amount | null;
  /** With `print_old`: the value before the operation, if there was one. */
  previous: Uint8Array | null;
}

export interface ClientOptions {
  /** For URLs: the output of `kvctl token create`. */
  token?: string;
  /** For URLs: the output of `kvctl cluster ca`. By default, the process's certificate authorities are trusted. */
  ca?: Value;
  /** A request tries the nodes in turn for so long, each for a third of that. The default is 15,000. */
  timeoutMs?: number;
}

export interface Abortable {
  /** The call then throws the signal's reason. An aborted write may still take effect. */
  signal?: AbortSignal;
}

export interface ReadOptions extends Abortable {
  /** The read then needs no majority. In a watch, this holds for the first result. */
  staleOk?: boolean;
}

/** A result of a watch. */
export interface Records extends Map<string, KvdRecord> {
  /** If it is true, the watch yields again as soon as a quorum answers. */
  readonly stale?: boolean;
}

export interface PutOptions extends Abortable {
  ttlMs?: number;
  /** The id of the lease with which the record ends. */
  lease?: string;
  /** The record keeps its expiry and its lease. In `compareAndSet`, that is the default. */
  keepTtl?: boolean;
}

export interface ConditionalPutOptions extends PutOptions {
  /** Puts the value only if the key has no record. */
  ifAbsent?: boolean;
  /** Puts the value only if the key has a record. */
  ifPresent?: boolean;
}

export interface ExpireOptions extends Abortable {
  ttlMs: number;
}

export interface AddOptions extends Abortable {
  /** Null is no bound. */
  min?: Amount | null;
  max?: Amount | null;
  /** Counts only if the call creates the counter. */
  ttlMs?: number;
}

export interface LeaseOptions {
  /** From 2,000. The default is 15,000. */
  ttlMs?: number;
  /** Ends the wait, and shortens the release. Pass it to your work, too. */
  signal?: AbortSignal;
}

export interface ListOptions extends ReadOptions {
  /** The first key that may appear. */
  start?: string | null;
  /** The most records. For a page, the default is 1,000. */
  limit?: number;
  /** The records then have empty values. */
  keysOnly?: boolean;
}

export interface PageOptions extends ListOptions {
  /** That of the page before. */
  cursor?: string | null;
}

export interface Page {
  records: KvdRecord[];
  /** Continues the listing, and is null at its end. */
  cursor: string | null;
}

/** `start`, `limit` and `keysOnly` imply `paged`. */
export interface ScanOptions extends ListOptions {
  /** Reads a hash tag page by page, which has no limit of size, and may show half a batch. */
  paged?: boolean;
}

export interface LockOptions extends LeaseOptions {
  /** An outage prolongs the wait by up to a second. 0 makes one request, with the usual timeout. */
  waitMs?: number;
}

/** A lease that renews itself. */
export interface Lease {
  readonly id: string;
  /** Stop working when this is aborted. */
  readonly lost: AbortSignal;
}

/**
 * A paused process runs on before it notices `lost`. So put `check` into each batch, and pass `fence` to other
 * systems.
 */
export interface Lock extends Lease {
  readonly fence: bigint;
  readonly check: Check;
}

export interface Registration {
  /** Says why the record may be missing. It is null after a check that has found it. */
  readonly problem: KvdError | null;
}

/** A failed request. */
export class KvdError extends Error {
  constructor(code: string, message: string, status?: number, outcome?: "not_applied" | "unknown" | null);
  code: string;
  /** The HTTP status, or 0 without a response. */
  status: number;
  /** For a write, "unknown" means that it may have taken effect. */
  outcome: "not_applied" | "unknown" | null;
}

export class KvdRecord {
  constructor(
    key: string, value: Uint8Array, revision: string, lease?: string | null, stale?: boolean, expiresAt?: Date | null,
  );
  key: string;
  value: Uint8Array;
  revision: string;
  /** The id of the lease with which the record ends. */
  lease: string | null;
  /** True if a read with `staleOk` has reached no primary, so that the record may be out of date. */
  stale?: boolean;
  /** By the cluster's clock. It is null if the record has no time to live. */
  expiresAt: Date | null;
  get text(): string;
  json<T = any>(): T;
  /** An operation that fails its batch if the record has changed. */
  get check(): Check;
}

/** Create one and share it. Writes are strong and apply at most once. Reads use a quorum. */
export class Client {
  /** Takes a connection string, or a list of URLs. Without either, the client finds the string as kvctl does. */
  constructor(urls?: string | string[], options?: ClientOptions);

  /** Returns null if the key has no record. Concurrent gets share a request, but fail and abort separately. */
  get(key: string, options?: ReadOptions): Promise<KvdRecord | null>;

  /** Returns the parsed value, or null if the key has no record. */
  getJson<T = any>(key: string, options?: ReadOptions): Promise<T | null>;

  /** Returns a record or null for each key. Up to 1,000 keys with one {hash tag} are read at one moment. */
  getMany(keys: readonly string[], options?: ReadOptions): Promise<(KvdRecord | null)[]>;

  /** Returns the new revision. Without an option, the record never expires. */
  put(key: string, value: Value, options?: PutOptions & Without<"ifAbsent" | "ifPresent">): Promise<string>;
  /** Returns the new revision, or null if the condition fails. */
  put(key: string, value: Value, options?: ConditionalPutOptions): Promise<string | null>;

  /** As `put`, with the value in JSON. */
  putJson(key: string, value: unknown, options?: ConditionalPutOptions): Promise<string | null>;

  /**
   * Puts the value only if the record has this revision. Null requires that the key has no record. Without `ttlMs`
   * and `lease`, the record keeps its expiry and its lease, unless `keepTtl` is false.
   */
  compareAndSet(key: string, revision: string | null | undefined, value: Value, options?: PutOptions): Promise<boolean>;

  /** Lets the record end after `ttlMs`. It keeps its value, and gets a new revision. False if there is no record. */
  expire(key: string, options: ExpireOptions): Promise<boolean>;

  /** Removes the record's expiry. Returns false if there is no record. */
  persist(key: string, options?: Abortable): Promise<boolean>;

  /** Returns whether the key had a record. */
  delete(key: string, options?: Abortable): Promise<boolean>;

  /**
   * Returns the counter's new value: a number, or from 2^53 on a BigInt. If that would be out of bounds, it changes
   * nothing and returns null.
   */
  add(key: string, by?: Amount, options?: AddOptions): Promise<Amount | null>;

  /** Applies operations atomically. Returns false, and changes nothing, if a condition or a bound fails. */
  batch(operations: readonly Operation[], options?: Abortable): Promise<boolean>;

  /** As `batch`, but returns a result for each operation, or null if the batch has changed nothing. */
  execute(operations: readonly Operation[], options?: Abortable): Promise<Result[] | null>;

  /** Returns `limit` records with a prefix, or fewer at the end. They begin at the key `start`, or at a cursor. */
  page(prefix: string, options?: PageOptions): Promise<Page>;

  /**
   * Yields the records with a prefix, in key order. A prefix with a {hash tag} is read at one moment. Above 256 MiB,
   * that throws "too_large".
   */
  scan(prefix: string, options?: ScanOptions): AsyncGenerator<KvdRecord, void>;

  /** Yields all records with a prefix: at once, and after changes. From then on it outlasts any outage. */
  watch(prefix: string, options?: ReadOptions): AsyncGenerator<Records, void>;

  /**
   * Acquires a lock, runs the work, releases the lock, and returns the work's result.
   * Throws "condition_failed" if the lock is still held after `waitMs`, and "lease_gone" if it was lost.
   */
  lock<T>(key: string, work: (held: Lock) => T | Promise<T>, options?: LockOptions): Promise<T>;

  /** Runs the work with a lease. Its records need the {hash tag} of its name, and end with it. */
  grant<T>(name: string, work: (lease: Lease) => T | Promise<T>, options?: LeaseOptions): Promise<T>;

  /**
   * Keeps a record while the work runs, and writes it again if it is lost. It replaces no other record: it waits for
   * twice the time to live until another client's record expires, and then throws "condition_failed".
   */
  register<T>(
    key: string, value: Value, work: (registration: Registration) => T | Promise<T>, options?: LeaseOptions,
  ): Promise<T>;
}

export {};
