// SPDX-License-Identifier: Apache-2.0
import {
  AbstractBatchDelOperation,
  AbstractBatchOptions,
  AbstractBatchPutOperation,
  AbstractChainedBatch,
  AbstractChainedBatchDelOptions,
  AbstractChainedBatchPutOptions,
  AbstractClearOptions,
  AbstractDatabaseOptions,
  AbstractDelOptions,
  AbstractGetManyOptions,
  AbstractGetOptions,
  AbstractHasManyOptions,
  AbstractHasOptions,
  AbstractIterator,
  AbstractIteratorOptions,
  AbstractKeyIterator,
  AbstractKeyIteratorOptions,
  AbstractLevel,
  AbstractOpenOptions,
  AbstractPutOptions,
  AbstractSnapshot,
  AbstractSublevel,
  AbstractSublevelOptions,
  AbstractValueIterator,
  AbstractValueIteratorOptions
} from 'abstract-level'

type Format = string | Buffer | Uint8Array
/** A database, a keyspace or a sublevel. */
type AnyLevel = Pick<AbstractLevel<Format>, 'status' | 'prefixKey'>

/**
 * What a database and its keyspaces have in common.
 *
 * Writes and commits are applied in the order of their calls, whether or not you await them. `close`,
 * `backup`, `checkpoint`, `verify`, `compactRange`, `syncArchive` and `dropKeyspace` wait for the earlier
 * writes. Only `transact` may commit later, when it meets conflicts. Concurrent writes share their syncs, except for
 * explicit commits that have read something. An invalid write fails alone.
 *
 * You may reuse a buffer, the options, or an array of keys or operations as soon as a call returns. While a
 * database or sublevel is still opening, other objects that you pass as keys or values are encoded later, so
 * await the call before you change them.
 */
declare class BaseKeyspace<KDefault, VDefault> extends AbstractLevel<Format, KDefault, VDefault> {
  get (key: KDefault): Promise<VDefault | undefined>
  get<K = KDefault, V = VDefault> (key: K, options: GetOptions<K, V>): Promise<V | undefined>

  /** On a cluster, `getSync` blocks the event loop for a round trip. No other call does. */
  getSync (key: KDefault): VDefault | undefined
  getSync<K = KDefault, V = VDefault> (key: K, options: GetOptions<K, V>): V | undefined

  getMany (keys: KDefault[]): Promise<Array<VDefault | undefined>>
  getMany<K = KDefault, V = VDefault> (keys: K[], options: GetManyOptions<K, V>): Promise<Array<V | undefined>>

  /** Like `hasMany` and `keys`, `has` does not read large values. */
  has (key: KDefault): Promise<boolean>
  has<K = KDefault> (key: K, options: HasOptions<K>): Promise<boolean>

  hasMany (keys: KDefault[]): Promise<boolean[]>
  hasMany<K = KDefault> (keys: K[], options: HasManyOptions<K>): Promise<boolean[]>

  iterator (): Iterator<typeof this, KDefault, VDefault>
  iterator<K = KDefault, V = VDefault> (options: IteratorOptions<K, V> & WithExpiry): ExpiryIterator<typeof this, K, V>
  iterator<K = KDefault, V = VDefault> (options: IteratorOptions<K, V>): Iterator<typeof this, K, V>

  keys (): KeyIterator<typeof this, KDefault>
  keys<K = KDefault> (options: KeyIteratorOptions<K>): KeyIterator<typeof this, K>

  values (): ValueIterator<typeof this, KDefault, VDefault>
  values<K = KDefault, V = VDefault> (options: ValueIteratorOptions<K, V>): ValueIterator<typeof this, K, V>

  put (key: KDefault, value: VDefault): Promise<void>
  put<K = KDefault, V = VDefault> (key: K, value: V, options: PutOptions<K, V>): Promise<void>

  del (key: KDefault): Promise<void>
  del<K = KDefault> (key: K, options: DelOptions<K>): Promise<void>

  /**
   * Adds an integer to a 64-bit number that is stored as text. A missing key counts as 0. If the value is anything
   * else, or the sum would overflow, the write fails with FIRN_INVALID_ARGUMENT and changes nothing.
   *
   * `add` and `append` bypass the value encoding. They are also methods of sublevels and chained batches, and
   * types of operation in `batch` and in `write` events. Both fail with LEVEL_NOT_SUPPORTED on a database or
   * sublevel that has a prewrite hook or an overridden method.
   */
  add<K = KDefault> (key: K, delta: number | bigint, options?: MergeOptions<K>): Promise<void>

  /**
   * Adds like `add`, by default 1, and resolves to the sum. The sum is a bigint if `delta` is one, or if it is not
   * a safe integer. A `write` event shows an 'add'. A cluster that has a member of release 0.6.0 fails the call with
   * LEVEL_NOT_SUPPORTED.
   */
  increment<K = KDefault> (key: K, delta: bigint, options?: MergeOptions<K>): Promise<bigint>
  increment<K = KDefault> (key: K, delta?: number | bigint, options?: MergeOptions<K>): Promise<number | bigint>

  /** Appends bytes to a value without reading it. They bypass the value encoding. */
  append<K = KDefault> (key: K, bytes: string | Uint8Array, options?: MergeOptions<K>): Promise<void>

  /**
   * Writes entries from any iterable directly into tables, all or none. Their encoded keys must ascend. It
   * emits no event. It fails with LEVEL_NOT_SUPPORTED on a cluster, and on a database that has a prewrite
   * hook or an overridden method.
   */
  bulkLoad<K = KDefault, V = VDefault> (
    entries: Array<ExpiryEntry<K, V>> | Iterable<Readonly<ExpiryEntry<K, V>>> | AsyncIterable<Readonly<ExpiryEntry<K, V>>>,
    options?: EncodingOptions<K, V>
  ): Promise<void>

  batch (operations: Array<PutOrDel<KDefault, VDefault> | MergeOperation<KDefault>>): Promise<void>
  batch<K = KDefault, V = VDefault> (operations: Array<PutOrDel<K, V> | MergeOperation<K>>, options: BatchOptions<K, V>): Promise<void>
  batch (): ChainedBatch<typeof this, KDefault, VDefault>

  /**
   * Deletes a range of keys, or all keys.
   *
   * On a cluster, a `clear` with a `limit` or a `snapshot` is atomic only if its keys fit into
   * one batch. If such a call fails after several commits, its error has no `writeId`.
   */
  clear (): Promise<void>
  clear<K = KDefault> (options: AbstractClearOptions<K> & WriteOptions): Promise<void>

  /**
   * abstract-level defers a write to a sublevel that is still opening, so later writes can overtake that
   * write, and `close` rejects it. The same applies to a commit that has such a write. Where the order
   * matters, `await sublevel.open()` first.
   */
  sublevel (name: string | string[]): Sublevel<typeof this, string, string>
  sublevel<K = string, V = string> (name: string | string[], options: AbstractSublevelOptions<K, V>): Sublevel<typeof this, K, V>

  /**
   * Begins a transaction on this keyspace, which makes a single attempt. End it with `commit`, `discard` or
   * `await using`. Otherwise it keeps old versions on the disk until it is garbage collected.
   */
  transaction (): Promise<Transaction<KDefault, VDefault>>

  /**
   * Runs `body` in a transaction and commits it. After a conflict, it runs `body` again. If `body` throws,
   * nothing is written. If a cluster has lost the transaction's snapshot, `transact` runs `body` again,
   * whichever error `body` has thrown.
   *
   * With a mirror, the first run of `body` may read stale data, unless `attempts` is 1. Then `transact` runs it
   * again, whether it has returned or thrown. If the cluster cannot tell, `transact` rejects with that error, whose
   * `cause` is the error of `body`.
   *
   * In `body`, do not await a write or a backup outside the transaction. After four conflicts, `transact`
   * holds back other writes to the keys that it has read, and all writes that are queued behind those. After
   * eight conflicts, or in its last attempt, it holds back every write. It fails once it has used its
   * `attempts`, or when it has held back writes for too long three times. It stops holding back writes when
   * one of them puts a key that is about to expire: when a quarter of the life is left that the key had
   * when the write was called, but at least 50 ms and at most 500 ms. So a hold cannot protect a body
   * that runs longer than that wait, beside writers that keep renewing a key.
   *
   * If `body` returns a generator, whose work would run after the commit, `transact` writes nothing and rejects with
   * FIRN_INVALID_ARGUMENT.
   */
  transact<T> (
    body: (transaction: TransactionView<KDefault, VDefault>) => T | PromiseLike<T>,
    options?: TransactOptions
  ): Promise<T>

  /** The snapshot covers all keyspaces. */
  snapshot (options?: any | undefined): FirnSnapshot

  /** Estimates the bytes that the keys in [start, end) use on disk and in memory. */
  approximateSize (start: KDefault, end: KDefault): Promise<number>
  approximateSize<K = KDefault> (start: K, end: K, options: RangeOptions<K>): Promise<number>

  /**
   * Flushes, and compacts the tables that overlap the range. Then rewrites each of their blob files
   * that has a dead value or an old codec.
   */
  compactRange (start: KDefault, end: KDefault): Promise<void>
  compactRange<K = KDefault> (start: K, end: K, options: RangeOptions<K>): Promise<void>
}

/**
 * A database in a directory, or on a cluster at a URL. KDefault and VDefault are the default key and value
 * types.
 *
 * Calls never occupy libuv's pool. Those that wait for a disk or a bucket use the package's own threads, and
 * reads, writes and transactions that wait for a cluster use none.
 * Worker threads may use the package, and may be terminated at any time. Only one handle can have a directory
 * open for writing. A second handle fails to open with the cause LEVEL_LOCKED, even in the same thread.
 *
 * On a cluster:
 *
 * - Concurrent gets share round trips, and so do concurrent writes.
 * - A write waits until the cluster has answered the earlier reads of its handle, so that those reads do not
 *   see the write. They may see what other clients write meanwhile.
 * - Writes keep the order of their calls, even after FIRN_UNKNOWN_OUTCOME. So a write that waits for the hold
 *   of another transaction delays the later writes of its handle, unless it is the commit of a `transact`
 *   that has read something.
 * - An add or append to a cold value delays the writes that share its round trip, and the later ones. If the
 *   archive stays unreachable for the timeout, it fails with FIRN_UNAVAILABLE, and the other writes succeed.
 * - While the cluster does not answer, calls queue up. A call that times out in the queue is never sent, and
 *   fails with FIRN_UNAVAILABLE.
 * - The commits of `transact` run side by side. Explicit commits keep the order of their calls, and take one
 *   round trip each.
 * - Once no answer to a read has arrived for a second, `close` ends the pending reads with
 *   LEVEL_DATABASE_NOT_OPEN. Pending writes keep their timeout.
 */
declare class FirnLevel<KDefault = string, VDefault = string> extends BaseKeyspace<KDefault, VDefault> {
  /**
   * `location` is a local directory, which is created with its missing parents, or the URL of a cluster. Any
   * other URL, and a server's data directory, are refused. If a server's directory also holds an embedded
   * database, that database opens with a FIRN_AMBIGUOUS_LOCATION warning.
   *
   * `firn://db1,db2/search` opens the keyspace `search` as a database of its own: `clear`, sublevels and
   * `changesSince` cover only that keyspace. `keyspace()` and `keyspaces()` still reach the whole cluster.
   */
  constructor (location: string, options?: DatabaseOptions<KDefault, VDefault> | undefined)

  /**
   * A cluster's URL is returned without its user, password and parameters, and also without its hosts if they
   * are malformed.
   */
  get location (): string

  open (): Promise<void>
  open (options: OpenOptions): Promise<void>

  /**
   * Opens a keyspace, and creates a missing one unless `createIfMissing` is false. Keep the handle, because
   * each handle stays open until it or the database is closed.
   */
  keyspace<K = string, V = string> (name: string | Uint8Array, options?: KeyspaceOptions<K, V>): Promise<Keyspace<K, V>>

  /** Returns the names of all keyspaces, in bytewise order. One that is not UTF-8 is a Buffer. */
  keyspaces (): Promise<Array<string | Buffer>>

  /** Deletes a keyspace and its contents. Its handles then fail with FIRN_NOT_FOUND. */
  dropKeyspace (name: string | Uint8Array): Promise<void>

  /**
   * Finds out whether a write that failed with FIRN_UNKNOWN_OUTCOME was applied. Pass the error's `writeId`.
   * If the write has not been applied yet, it never will be. Repeat it only if the answer is 'never applied'.
   * 'forgotten' means that only a read can tell. Any process of the same user may ask, repeatedly. Writes
   * that shared a round trip have the same `writeId` and outcome.
   *
   * A read through the database that sent the write is safe without `settle`. A read through another database
   * can miss a write that is applied afterwards.
   */
  settle (writeId: string): Promise<'applied' | 'never applied' | 'forgotten'>

  /**
   * With a `prefix`, yields the writes to the database's own keys that begin with it, in the database's
   * encodings. The prefix '' selects all of those keys.
   */
  changesSince<K = KDefault, V = VDefault> (sequence: number, options: ChangeOptions<K, V> & { prefix: {} }): ChangeStream<K, V>
  /**
   * Yields the writes to all keyspaces after `sequence`, and ends once it has caught up, unless it has a `wait`.
   * To keep following, call it again with the stream's `sequence`. It needs the option `changeRetention`, and
   * rejects with FIRN_NOT_FOUND if changes are lost. Both encodings default to 'buffer'.
   */
  changesSince<K = Buffer, V = Buffer> (sequence: number, options?: Omit<ChangeOptions<K, V>, 'prefix'>): ChangeStream<K, V>

  /**
   * Creates a copy that hard-links the tables. `location` is a new path on the same file system. The copy has
   * every write that was called before, awaited or not.
   */
  checkpoint (location: string): Promise<void>

  /**
   * Adds a backup that shares tables with earlier ones in `folder`, and returns its directory for
   * `FirnLevel.restore`. The backup has every write that was called before, awaited or not.
   */
  backup (folder: string): Promise<string>

  /** Checks every block, and returns the bytes read. Rejects with LEVEL_CORRUPTION. */
  verify (): Promise<number>

  /** Starts or changes the background search for damage, which is off after opening. */
  setScrub (options?: ScrubOptions): void

  /** Returns the scrub's counters, and the first known damage, which names the file. */
  scrubStatus (): { passes: number, bytesRead: number, damage?: string }

  /**
   * In a reader, resolves once reads see every write that was acknowledged before this call.
   * Rejects with LEVEL_LOCKED if the writer outpaces it for `timeout` ms, by default 30,000.
   */
  catchUp (options?: { timeout?: number | undefined }): Promise<void>

  readerStatus (): ReaderStatus

  /**
   * Returns the state of the mirror that a URL such as `firn://db1/prices?mirror=1s` asks for, or undefined without
   * a mirror. It never waits for the cluster. If the mirror sends its reads to the cluster, the next read emits a
   * process warning with the code FIRN_MIRROR_FALLBACK, once for each cause.
   */
  mirrorStatus (): MirrorStatus | undefined

  /**
   * Resolves once a restore from the archive has every write that was called before it.
   * Rejects with FIRN_UNAVAILABLE after `timeout` ms, by default 60,000.
   */
  syncArchive (options?: { timeout?: number | undefined }): Promise<void>

  archiveStatus (): ArchiveStatus

  /** Returns human-readable statistics, regardless of `property`. */
  getProperty (property: string): string

  /** Deletes the database in a folder. */
  static destroy (location: string): Promise<void>

  /** Creates a database in a new folder from a directory that `backup` returned. */
  static restore (backup: string, location: string): Promise<void>

  /** Returns the periods in which every moment can be restored, oldest first. */
  static listArchive (archive: string, options?: ArchiveKeyOptions): Promise<Array<{ first: ArchivePoint, last: ArchivePoint, cause: string }>>

  /** Reads every object that any restore needs. `damage` names each damaged or missing one. */
  static verifyArchive (archive: string, options?: ArchiveKeyOptions): Promise<{ objects: number, bytes: number, damage: string[] }>

  /** Creates a database in a new or empty folder, as it was at a moment, by default the newest. */
  static restoreArchive (archive: string, location: string, moment?: Moment, options?: OpenOptions): Promise<ArchivePoint>

  /** Lets a new key open an encrypted archive. Safe beside a writer, and may be repeated after a failure. */
  static rotateArchiveKey (archive: string, options: RotateArchiveKeyOptions): Promise<void>
}

/** Memory and threads that several databases share through their option `resources`. */
export class Resources {
  constructor (options: { memoryBudgetBytes: number, backgroundThreads?: number | undefined })
  private readonly brand: never
}

/**
 * A bigint is stored as an integer, which other languages write as `9`. All integers sort before all doubles.
 * The encoding decides what a number is.
 */
export type Tuple = ReadonlyArray<null | Uint8Array | string | bigint | number | boolean>

/** A `keyEncoding` for keys that sort by their parts. It has the same bytes in every language. */
export interface TupleEncoding {
  name: string
  format: 'buffer'
  encode (parts: Tuple): Buffer
  /** Encoding the returned array gives the same bytes again. */
  decode (key: Uint8Array): Tuple
}

/**
 * Stores a number with a fraction as a double. It refuses a whole number with FIRN_INVALID_ARGUMENT, because `9`
 * and `9.0` are different keys in other languages. Write `9n`, or choose one of the two variants. It reads every
 * key: integers as bigints, and doubles as numbers.
 */
export const tupleEncoding: TupleEncoding & {
  /**
   * Every number is an integer, such as an ID. Integers are read as numbers, or as bigints if they are not safe.
   * It refuses a number with a fraction, and a stored key that has a double.
   */
  integers: TupleEncoding
  /** Every number is a double, such as a price, so that 1.5 sorts before 2. Integers are bigints. */
  doubles: TupleEncoding
}

/**
 * Returns the options for `iterator` or `clear` that select the keys that begin with `parts`. They replace the
 * level's `keyEncoding` with this one, by default `tupleEncoding`.
 */
export function tupleRange (parts: Tuple, keyEncoding?: TupleEncoding): { gte: Tuple, lt: Tuple, keyEncoding: TupleEncoding }

export interface FirnSnapshot extends AbstractSnapshot {
  /** Resolves to the last write that the snapshot sees, for `changesSince`. */
  sequence (): Promise<number>
}

export interface ChangeOptions<K, V> extends EncodingOptions<K, V> {
  /**
   * Limits the stream to the keys whose encoded form begins with the encoded prefix. Like `gte`, it is a key of
   * this database, keyspace or sublevel, in the `keyEncoding`. A 'clear' is cut to the prefix, and a cluster's
   * user needs read access only to these keys.
   *
   * With `tupleEncoding`, pass the first parts. If the last one is a string or bytes, it also matches a longer
   * part that continues with a zero byte. The 'json' encoding is refused, because it closes a string or an array.
   */
  prefix?: NoInference<K> | undefined
  /**
   * How many milliseconds each step waits for a change before the stream ends. `Infinity` waits without a
   * limit. On a cluster, a step waits longer while it connects to a member. A wait takes no thread, and keeps
   * the process alive. Closing the sublevel, keyspace or database rejects it with LEVEL_DATABASE_NOT_OPEN.
   */
  wait?: number | undefined
  /** Aborting it rejects the pending or next step with LEVEL_ABORTED. */
  signal?: AbortSignal | undefined
}

/** Keeps TypeScript from inferring the literal type 'eu/' for all keys. */
type NoInference<T> = [T][T extends unknown ? 0 : never]

/** If the stream has a `wait`, then `return` and `throw` end a pending `next` as `close` does. */
export interface ChangeStream<K = Buffer, V = Buffer> extends AsyncGenerator<Change<K, V>, void, unknown> {
  /**
   * The resume point: the stream has yielded all its changes up to this sequence. It also advances with writes
   * to other keys. So store it from time to time, or else a quiet stream cannot resume once its
   * last change is older than the retention.
   */
  readonly sequence: number
  /** Ends the stream at once. A pending `next` resolves as done, and `sequence` skips no change. */
  close (): Promise<void>
}

/** One operation of a write. A dropped keyspace is a 'clear'. */
export type Change<K = Buffer, V = Buffer> = {
  /** Pass it to `changesSince` to resume after this change. */
  sequence: number
  /** Undefined for the database's own keys. */
  keyspace: string | Buffer | undefined
  /** Whether it is the last operation of an atomic write. Concurrent writes may be combined into one. */
  endsBatch: boolean
} & (
  | { type: 'put', key: K, value: V, expires: Date | undefined }
  | { type: 'del', key: K }
  | { type: 'clear', gte: Buffer, lt: Buffer | undefined }
  | { type: 'add', key: K, value: bigint } & OperandTimes
  | { type: 'append' | 'merge', key: K, value: Buffer } & OperandTimes
)

interface OperandTimes {
  /** When the key expires if it was missing. Any other key keeps its expiry. */
  expires?: Date
  /**
   * Always set. A key that expires at or before this time counts as missing.
   * It is not enumerable, so copy it by its name.
   */
  readonly writeTime?: Date
}

/** Gives each entry of an iterator a third element: the `Date` when it expires, or undefined if it never does. */
interface WithExpiry { expiry: true }

export type ExpiryEntry<K, V> = [key: K, value: V, expires?: Date | undefined]

export type ExpiryIterator<TDatabase, K, V> = {
  next (): Promise<ExpiryEntry<K, V> | undefined>
  nextv (size: number, options?: {}): Promise<Array<ExpiryEntry<K, V>>>
  all (options?: {}): Promise<Array<ExpiryEntry<K, V>>>
  [Symbol.asyncIterator] (): AsyncGenerator<ExpiryEntry<K, V>, void, unknown>
} & Omit<AbstractIterator<TDatabase, K, V>, 'next' | 'nextv' | 'all' | typeof Symbol.asyncIterator>

/** A separate set of keys, with its own encodings, hooks and events. */
export interface Keyspace<KDefault = string, VDefault = string> extends BaseKeyspace<KDefault, VDefault> {
  /**
   * Like the database's `changesSince`, but yields only the writes to this keyspace, in its encodings. If the
   * keyspace is dropped, the stream yields a 'clear', and then rejects with FIRN_NOT_FOUND.
   */
  changesSince<K = KDefault, V = VDefault> (sequence: number, options?: ChangeOptions<K, V>): ChangeStream<K, V>

  readonly name: string | Buffer
}

export interface KeyspaceOptions<K, V> extends AbstractDatabaseOptions<K, V> {
  /** Overrides the database's option. Stored with the keyspace. */
  compression?: OpenOptions['compression']
  /** The default time to live of later puts, in milliseconds; 0 or Infinity for none. Stored with the keyspace. */
  expireAfter?: number | undefined
}

/** A sublevel, whose writes take Firn's options. */
export type Sublevel<TParent, KDefault = string, VDefault = string> =
  SublevelMethods<AbstractSublevel<TParent, Format, KDefault, VDefault>, KDefault, VDefault> &
  AbstractSublevel<TParent, Format, KDefault, VDefault>

interface SublevelMethods<TSelf, KDefault, VDefault> extends Pick<BaseKeyspace<KDefault, VDefault>, 'put' | 'del' | 'add' | 'increment' | 'append' | 'clear' | 'snapshot'> {
  iterator<K = KDefault, V = VDefault> (options: IteratorOptions<K, V> & WithExpiry): ExpiryIterator<TSelf, K, V>

  /** Yields the writes to this sublevel, in its encodings. Keys and the bounds of a 'clear' lack the sublevel's prefix. */
  changesSince<K = KDefault, V = VDefault> (sequence: number, options?: ChangeOptions<K, V>): ChangeStream<K, V>

  batch (operations: Array<PutOrDel<KDefault, VDefault> | MergeOperation<KDefault>>): Promise<void>
  batch<K = KDefault, V = VDefault> (operations: Array<PutOrDel<K, V> | MergeOperation<K>>, options: BatchOptions<K, V>): Promise<void>
  batch (): ChainedBatch<TSelf, KDefault, VDefault>

  sublevel (name: string | string[]): Sublevel<TSelf, string, string>
  sublevel<K = string, V = string> (name: string | string[], options: AbstractSublevelOptions<K, V>): Sublevel<TSelf, K, V>
}

/**
 * A transaction's reads and writes on one keyspace or sublevel. If a write fails, so does the commit. Hooks
 * run at each write, and events are emitted after the commit. A put's `expireAfter` counts from the commit.
 *
 * A transaction fails with LEVEL_NOT_SUPPORTED if a subclass or a plugin overrides the reads, the writes or
 * `emit` of its database, its sublevel or that sublevel's parent. Calling such a method could break
 * atomicity, and skipping it could skip encryption. Use hooks, events and encodings instead.
 */
export interface TransactionView<KDefault = string, VDefault = string> {
  /** Returns a view of this transaction on the database, or on any of its keyspaces or sublevels. */
  keyspace<K, V> (level: Typed<K, V>): TransactionView<K, V>

  get<K = KDefault, V = VDefault> (key: K, options: Unpinned<AbstractGetOptions<K, V>>): Promise<V | undefined>
  get (key: KDefault): Promise<VDefault | undefined>
  getMany<K = KDefault, V = VDefault> (keys: K[], options: Unpinned<AbstractGetOptions<K, V>>): Promise<Array<V | undefined>>
  getMany (keys: KDefault[]): Promise<Array<VDefault | undefined>>
  has<K = KDefault> (key: K, options: Unpinned<AbstractHasOptions<K>>): Promise<boolean>
  has (key: KDefault): Promise<boolean>
  hasMany<K = KDefault> (keys: K[], options: Unpinned<AbstractHasOptions<K>>): Promise<boolean[]>
  hasMany (keys: KDefault[]): Promise<boolean[]>

  /**
   * An iterator sees the writes before its creation, and closes with the transaction. It reads ahead, so the
   * commit also conflicts with changes to keys that you have not seen. To avoid that, give the iterator a
   * `limit`.
   */
  iterator<K = KDefault, V = VDefault> (options: Unpinned<AbstractIteratorOptions<K, V>> & WithExpiry): ExpiryIterator<AnyLevel, K, V>
  iterator<K = KDefault, V = VDefault> (options?: Unpinned<AbstractIteratorOptions<K, V>>): AbstractIterator<AnyLevel, K, V>
  keys<K = KDefault> (options?: Unpinned<AbstractKeyIteratorOptions<K>>): AbstractKeyIterator<AnyLevel, K>
  values<K = KDefault, V = VDefault> (options?: Unpinned<AbstractValueIteratorOptions<K, V>>): AbstractValueIterator<AnyLevel, K, V>

  put: BaseKeyspace<KDefault, VDefault>['put']
  del: BaseKeyspace<KDefault, VDefault>['del']
  add: BaseKeyspace<KDefault, VDefault>['add']
  append: BaseKeyspace<KDefault, VDefault>['append']
  clear<K = KDefault> (options?: Omit<AbstractClearOptions<K>, 'snapshot' | 'limit' | 'reverse'>): Promise<void>
}

/** A level, from which TypeScript infers the default types. */
type Typed<K, V> = AnyLevel & { keyEncoding (): { decode (data: any): K }, valueEncoding (): { decode (data: any): V } }
/** A transaction has its own snapshot. */
type Unpinned<TOptions> = Omit<TOptions, 'snapshot'>

/** After it ends, calls fail with FIRN_TRANSACTION_NOT_OPEN. */
export interface Transaction<KDefault = string, VDefault = string> extends TransactionView<KDefault, VDefault> {
  /** Rejects with FIRN_CONFLICT, and writes nothing, if anything that was read has changed. */
  commit (options?: WriteOptions): Promise<void>
  /** Does nothing if the transaction has ended. */
  discard (): Promise<void>
  [Symbol.asyncDispose] (): Promise<void>
}

export interface TransactOptions extends WriteOptions {
  /** The most runs of the body, after which `transact` rejects with FIRN_CONFLICT. Defaults to 32. */
  attempts?: number | undefined
}

export interface DatabaseOptions<K, V>
  extends AbstractDatabaseOptions<K, V>, Omit<OpenOptions, 'passive'> {}

/** Firn accepts these options of classic-level and level, and ignores them. */
interface IgnoredOptions {
  cacheSize?: number | undefined
  blockSize?: number | undefined
  maxOpenFiles?: number | undefined
  blockRestartInterval?: number | undefined
  maxFileSize?: number | undefined
  multithreading?: boolean | undefined
  prefix?: string | undefined
  version?: number | string | undefined
}

/** The manual's reference explains each option, in snake case. Durations are milliseconds. */
export interface OpenOptions extends AbstractOpenOptions, IgnoredOptions {
  /** Defaults to true, which is 'dense'. */
  compression?: boolean | 'none' | 'lz4' | 'zstd' | 'dense' | undefined
  /** Total memory budget in bytes. Defaults to 256 MiB. */
  memoryBudgetBytes?: number | undefined
  /** Replaces `memoryBudgetBytes` and `backgroundThreads` with limits that other databases share. */
  resources?: Resources | undefined
  /** Bytes buffered in memory before they are flushed to a table. Defaults to 64 MiB. */
  writeBufferSize?: number | undefined
  /** The same as `writeBufferSize`, which it overrides. */
  memtableBytes?: number | undefined
  /** Keep the whole database in memory. The location is then only a name. */
  inMemory?: boolean | undefined
  /** Open a copy or a checkpoint without changing any file. */
  readOnly?: boolean | undefined
  /**
   * What a write without the option `sync` survives once it resolves. Defaults to 'disk': a power loss. With
   * 'process', a power loss may undo the last `syncInterval` of writes. It has no effect without a `wal`.
   */
  durability?: 'process' | 'disk' | undefined
  /** The most milliseconds before an unsynced write is synced in the background. Defaults to 100. */
  syncInterval?: number | undefined
  /** Keep a write-ahead log. Without one, a crash loses the writes that are not flushed. */
  wal?: boolean | undefined
  /** How the write-ahead log is written. Defaults to 'auto'. */
  walAppend?: 'auto' | 'write' | 'mapped' | undefined
  /** Uncompressed size of a data block. Defaults to 8 KiB. */
  blockBytes?: number | undefined
  /** Defaults to 10; 0 disables filters. */
  bloomBitsPerKey?: number | undefined
  /** Target size of the tables that compactions write. Defaults to 64 MiB. */
  tableBytes?: number | undefined
  /** Number of level 0 tables that triggers a compaction. Defaults to 12. */
  level0TablesMax?: number | undefined
  /** Size of level 0 that triggers a compaction. The default, 0, follows the memtable's size. */
  level0BytesMax?: number | undefined
  /** Size above which level 1 is compacted. The default, 0, follows the data. */
  level1BytesMax?: number | undefined
  /** Largest size ratio between adjacent deeper levels. Defaults to 10. */
  levelRatio?: number | undefined
  /** Run compactions in the background. Defaults to true. */
  autoCompaction?: boolean | undefined
  /** Compact before a level is full if that frees space or speeds up reads. Defaults to true. */
  compactWhenIdle?: boolean | undefined
  /** Rate limit for the writes of compactions. Defaults to 0: none. */
  backgroundBytesPerSecond?: number | undefined
  /** How many milliseconds to retain changes for `changesSince`. Defaults to 0. */
  changeRetention?: number | undefined
  /** The same as `changeRetention`, which overrides it. */
  keepChangesFor?: number | undefined
  /** The most threads that compact at once, up to 1,024. Defaults to 0: one per usable CPU. */
  backgroundThreads?: number | undefined
  /**
   * Follow a database that another process may be writing. Give it the writer's memory options.
   * With `archive`, follow that instead; the location is then a cache of `localBytesMax` (64 MiB).
   */
  reader?: boolean | undefined
  /** Milliseconds between a reader's looks for new writes. Defaults to 2, or 1,000 for an archive. */
  pollInterval?: number | undefined
  /** The cache of an archive's reader, instead of the location. If empty, it is in memory. */
  cacheDirectory?: string | undefined
  /** The size of that cache, instead of `localBytesMax`. */
  cacheBytes?: number | undefined
  /** Archive the database continuously in a directory, or at a URL such as s3://bucket/prefix. */
  archive?: string | undefined
  /** Encrypt the archive with these 32 random bytes. */
  archiveKey?: Uint8Array | undefined
  /** Or with the key in this file, which `openssl rand -hex 32` creates. */
  archiveKeyFile?: string | undefined
  /** How many milliseconds back a restore can go. Defaults to a week. */
  archiveRetention?: number | undefined
  /** The most milliseconds that a write waits for its upload to start. Defaults to 1,000. */
  archiveInterval?: number | undefined
  /** Disk space for writes that the archive has not yet accepted. Defaults to 1 GiB. */
  archiveBacklogBytesMax?: number | undefined
  /** Milliseconds that `close` waits for the last uploads. Defaults to 30,000. */
  archiveCloseTimeout?: number | undefined
  /** Makes this directory's state the archive's newest, even if the archive has later writes. */
  archiveTakeOver?: boolean | undefined
  /** Limit on the local bytes of tables; the rest is read from the archive. Defaults to 0: none. */
  localBytesMax?: number | undefined
  /** Open a state of the archive read-only. The location then holds scratch files until `close`. */
  at?: Moment | undefined
  /**
   * Names of options to accept on every call, although Firn does not use them.
   *
   * Firn always accepts the options of abstract-level, classic-level and level, and the settings with which the
   * database was opened. Unless you list its name here, a call fails with a TypeError if it has:
   *
   * - A name from another API, such as `ttl`, or `prefix`, `start` or `end` in place of `gte` or `lt`.
   * - One of Firn's options that is misspelled, such as `read_only`, or that belongs to another call.
   * - In a `clear` without bounds, any name that nothing reads, because the call would delete every key.
   *
   * Any other name gets a FIRN_IGNORED_OPTION warning, once for each kind of call, unless a hook, a write
   * listener, a subclass or a plugin could read it.
   */
  userlandOptions?: readonly string[] | undefined
  /**
   * Makes a call fail with a TypeError where it would otherwise emit a warning. Static methods take this option
   * too. FIRN_MIRROR_FALLBACK concerns no single call, and stays a warning.
   */
  strict?: boolean | undefined
}

/** A time or a sequence. With neither, the newest state. */
export interface Moment {
  time?: Date | number | undefined
  sequence?: number | undefined
}

export type ArchiveKeyOptions = Pick<OpenOptions, 'archiveKey' | 'archiveKeyFile' | 'strict'>

/** Needs the current key and the new one, each as bytes or as a file. */
export interface RotateArchiveKeyOptions extends ArchiveKeyOptions {
  newArchiveKey?: Uint8Array | undefined
  newArchiveKeyFile?: string | undefined
  /** Keep the current key valid too. Defaults to false. */
  keepOldKey?: boolean | undefined
}

export interface ArchivePoint {
  time: Date
  sequence: number
}

/** firn/archive.h explains the fields. */
export interface ArchiveStatus {
  /** The age in milliseconds of the oldest write that a restore would miss. */
  lag: number
  archivedSequence: number
  /** Why archiving is failing. */
  error?: Error & { code: string }
  /** Another writer has taken the archive over. */
  isStopped: boolean
  gaps: number
  backlogBytes: number
  localBytes: number
  coldBytes: number
  readRequests: number
  writeRequests: number
  bytesDownloaded: number
  bytesUploaded: number
}

export interface ReaderStatus {
  /** The last write that reads see. */
  sequence: number
  /** Reads see every write that was acknowledged at least this many milliseconds ago. */
  lag: number
  /** Why the reader does not follow the writer. */
  error?: Error & { code: string }
}

export interface MirrorStatus {
  /** Reads run in this process only while it is 'current'. A stopped mirror tries again by itself. */
  state: 'copying' | 'current' | 'behind' | 'stopped'
  /** The last write that the copy has. */
  sequence: number
  /** The copy has every write that was acknowledged at least this many milliseconds ago. */
  lag: number
  memoryBytes: number
  /** A get, a `getMany` and a page of an iterator are one read each. */
  localReads: number
  /** Includes the reads outside the mirror. */
  remoteReads: number
  /** How often the mirror has copied all keys. */
  copies: number
  /** The last failure, unless the mirror is current. */
  error?: Error & { code: string }
}

export interface ScrubOptions {
  /** Read rate; 0 stops the scrub. Defaults to 1 MiB. */
  bytesPerSecond?: number | undefined
  /** Milliseconds between two passes. Defaults to one day. */
  pause?: number | undefined
}

export interface ReadOptions {
  /** Whether to cache the blocks that are read. Defaults to true, but to false for iterators. */
  fillCache?: boolean | undefined
}

export interface GetOptions<K, V> extends AbstractGetOptions<K, V>, ReadOptions {}
export interface GetManyOptions<K, V> extends AbstractGetManyOptions<K, V>, ReadOptions {}
export interface HasOptions<K> extends AbstractHasOptions<K>, ReadOptions {}
export interface HasManyOptions<K> extends AbstractHasManyOptions<K>, ReadOptions {}

export interface AdditionalIteratorOptions extends ReadOptions {
  /** Ignored: an iterator reads at most 1 MiB ahead. */
  highWaterMarkBytes?: number | undefined
}

export interface IteratorOptions<K, V> extends AbstractIteratorOptions<K, V>, AdditionalIteratorOptions {}
export interface KeyIteratorOptions<K> extends AbstractKeyIteratorOptions<K>, AdditionalIteratorOptions {}
export interface ValueIteratorOptions<K, V> extends AbstractValueIteratorOptions<K, V>, AdditionalIteratorOptions {}

// Programs for classic-level import these names.
export type Iterator<TDatabase, K, V> = AbstractIterator<TDatabase, K, V>
export type KeyIterator<TDatabase, K> = AbstractKeyIterator<TDatabase, K>
export type ValueIterator<TDatabase, K, V> = AbstractValueIterator<TDatabase, K, V>
export type Snapshot = AbstractSnapshot
export type ChainedBatchWriteOptions = WriteOptions
export type StartEndOptions<K> = RangeOptions<K>

export type EncodingOptions<K, V> = Pick<AbstractPutOptions<K, V>, 'keyEncoding' | 'valueEncoding'>

export interface WriteOptions {
  /**
   * Overrides the database's `durability`: true is 'disk', and false is 'process'. An operation of a batch or a
   * transaction can only ask for a sync. A cluster syncs every write.
   */
  sync?: boolean | undefined
}

export interface ExpiryOptions {
  /** The value's time to live in milliseconds, above 0, or Infinity for a permanent value. Overrides the keyspace's. */
  expireAfter?: number | undefined
}

export interface PutOptions<K, V> extends AbstractPutOptions<K, V>, WriteOptions, ExpiryOptions {}

export interface DelOptions<K> extends AbstractDelOptions<K>, WriteOptions {}

/** `expireAfter` applies only if the call creates the value. */
export interface MergeOptions<K> extends DelOptions<K>, ExpiryOptions {}

/** Options for `batch()`. */
export interface BatchOptions<K, V> extends AbstractBatchOptions<K, V>, WriteOptions, ExpiryOptions {}

/** Lets an operation's `sublevel` be the database, or any of its keyspaces or sublevels. */
type OnAnyLevel<TOperation> = Omit<TOperation, 'sublevel'> & { sublevel?: AnyLevel | undefined }

/** Takes <K, V>, or <TDatabase, K, V> as in classic-level. */
export type BatchOperation<A, B, C = never> = [C] extends [never] ? PutOrDel<A, B> : PutOrDel<B, C>

export type MergeOperation<K> = OnAnyLevel<MergeOptions<K>> & ({ key: K } | { key: any, sublevel: AnyLevel }) &
  ({ type: 'add', value: number | bigint } | { type: 'append', value: string | Uint8Array })

/** An operation on another level has that level's types. */
type PutOrDel<K, V> =
  | OnAnyLevel<AbstractBatchPutOperation<any, K, V>> & ExpiryOptions
  | OnAnyLevel<AbstractBatchDelOperation<any, K>>
  | OnAnyLevel<AbstractBatchPutOperation<any, any, any>> & ExpiryOptions & { sublevel: AnyLevel }
  | OnAnyLevel<AbstractBatchDelOperation<any, any>> & { sublevel: AnyLevel }

export interface ChainedBatch<TDatabase, KDefault, VDefault> extends AbstractChainedBatch<TDatabase, KDefault, VDefault> {
  put (key: KDefault, value: VDefault): this
  put<K = KDefault, V = VDefault> (key: K, value: V, options: OnAnyLevel<AbstractChainedBatchPutOptions<any, K, V>> & ExpiryOptions): this
  del (key: KDefault): this
  del<K = KDefault> (key: K, options: OnAnyLevel<AbstractChainedBatchDelOptions<any, K>>): this
  add<K = KDefault> (key: K, delta: number | bigint, options?: OnAnyLevel<MergeOptions<K>>): this
  append<K = KDefault> (key: K, bytes: string | Uint8Array, options?: OnAnyLevel<MergeOptions<K>>): this
  write (options?: WriteOptions): Promise<void>
}

export interface RangeOptions<K> {
  keyEncoding?: AbstractDelOptions<K>['keyEncoding']
}

export { FirnLevel, FirnLevel as ClassicLevel, FirnLevel as Level }
