// Typical typed usage of the level API. It is compiled, not run.
import * as firn from '..'
import { AbstractBatchOperation, AbstractChainedBatch, AbstractLevel, AbstractSublevel } from 'abstract-level'
import { ClassicLevel, FirnLevel, Keyspace, Level, TransactionView } from '..'

export async function use (): Promise<void> {
  const db = new FirnLevel<string, { age: number }>('folder', {
    valueEncoding: 'json', compression: false, backgroundThreads: 2
  })
  await db.put('a', { age: 1 }, { sync: true })
  const value: { age: number } | undefined = await db.get('a')
  const size: number = await db.approximateSize('a', 'b')
  for await (const [key, { age }] of db.iterator({ gt: 'a', reverse: true })) {
    console.log(key.length + age + size, value)
  }
  await db.batch([{ type: 'put', key: 'b', value: { age: 2 } }, { type: 'del', key: 'a' }])
  const text: string | undefined = new ClassicLevel('other').getSync('a')
  const bytes: Buffer | undefined = await new Level<string, Buffer>('third', { valueEncoding: 'buffer' }).get('a')
  const reader = new FirnLevel('folder', { reader: true, pollInterval: 100 })
  await reader.catchUp({ timeout: 1000 })
  console.log(reader.mirrorStatus()?.state === 'current', reader.mirrorStatus()?.localReads.toFixed())
  console.log(reader.readerStatus().lag + 1, reader.readerStatus().error?.code.length)
  const archived = new FirnLevel('folder', { archive: 's3://bucket/app', localBytesMax: 1 << 30 })
  await archived.syncArchive()
  const [{ first }] = await FirnLevel.listArchive('s3://bucket/app')
  const { time } = await FirnLevel.restoreArchive('s3://bucket/app', 'old', { time: first.time })
  console.log(time.getTime() + archived.archiveStatus().lag, new FirnLevel('scratch', { archive: 'a', at: { sequence: 1 } }))
  await FirnLevel.destroy(String(text) + String(bytes))
}

interface User { age: number }

export async function useKeyspaces (db: FirnLevel): Promise<Array<string | Buffer>> {
  const users: Keyspace<string, User> = await db.keyspace<string, User>('users', { valueEncoding: 'json', compression: 'zstd' })
  const sessions = await db.keyspace('sessions', { expireAfter: 1000, createIfMissing: false })
  await sessions.sublevel('a').sublevel('b').put('k', users.name.toString(), { expireAfter: 5 })
  await db.batch([{ type: 'put', key: 'a', value: { age: 1 }, sublevel: users, expireAfter: 5 }, { type: 'del', key: 'b' }])
  await users.batch([{ type: 'del', key: 'a', sublevel: db }], { sync: true, expireAfter: 5 })
  await db.batch().put('a', { age: 1 }, { sublevel: users, expireAfter: 5 }).del('b', { sublevel: sessions }).write({ sync: true })
  await users.clear({ gt: 'a', sync: true })
  // @ts-expect-error
  await users.put('a', 'text')
  // @ts-expect-error
  await users.batch([{ type: 'put', key: 'a', value: 'text' }])
  // @ts-expect-error
  await users.del('a', { expireAfter: 5 })
  await db.dropKeyspace('sessions')
  return await db.keyspaces()
}

export async function useTransactions (db: FirnLevel, users: Keyspace<string, User>): Promise<number> {
  const transaction = await db.transaction()
  const counts: TransactionView<string, number> = transaction.keyspace(db.sublevel<string, number>('counts', { valueEncoding: 'json' }))
  await counts.put('a', (await counts.get('a') ?? 0) + 1, { expireAfter: 5 })
  for await (const [key, { age }] of transaction.keyspace(users).iterator({ gt: 'a' })) await transaction.del(key.repeat(age))
  const found: boolean[] = [await counts.has('a'), ...await counts.hasMany(await counts.keys().all())]
  await counts.clear({ lt: String(await counts.getMany(['a'])) + String(await counts.values().all()) })
  // @ts-expect-error
  await transaction.keyspace(users).put('a', 'text')
  // @ts-expect-error
  await transaction.get('a', { snapshot: db.snapshot() })
  await (found[0] ? transaction.commit({ sync: true }) : transaction.discard())
  return await users.transact(async view => (await view.get('a'))?.age ?? 0, { attempts: 3, sync: true })
}

export async function useBackups (db: FirnLevel): Promise<number> {
  await db.checkpoint('copy')
  await FirnLevel.restore(await db.backup('backups'), 'restored')
  return await new FirnLevel('restored', { readOnly: true, strict: true, userlandOptions: ['tenant'] }).verify()
}

// Code that is written for abstract-level's types keeps compiling.
export async function useAbstractTypes (db: FirnLevel, operations: Array<AbstractBatchOperation<FirnLevel, string, string>>): Promise<unknown> {
  const level: AbstractLevel<string | Buffer | Uint8Array, string, string> = db
  const sublevel: AbstractSublevel<FirnLevel, string | Buffer | Uint8Array, string, string> = db.sublevel('a')
  const batch: AbstractChainedBatch<FirnLevel, string, string> = db.batch()
  const nested: AbstractSublevel<any, any, string, string> = db.sublevel('a').sublevel('b')
  const location: string = db.sublevel('a').sublevel('b').db.location
  const general: Array<AbstractLevel<any, any, any>> = [db, db.sublevel('a'), await db.keyspace('a')]
  await db.batch(operations)
  return [level, sublevel, batch, nested, location, general]
}

export async function movedFromClassicLevel (read: firn.GetOptions<string, string>, range: firn.IteratorOptions<string, string>) {
  const db = new firn.ClassicLevel('db', { cacheSize: 1 << 24 })
  await Promise.all([db.get('a', { ...read, fillCache: false }), db.iterator({ ...range, highWaterMarkBytes: 1 }).all()])
  const operations: Array<firn.BatchOperation<typeof db, string, string>> = [{ type: 'put', key: 'a', value: 'b' }]
  await db.batch(operations)
}

export const writeAll = <K, V> (db: FirnLevel<K, V>, operations: Array<firn.BatchOperation<K, V>>) => db.batch(operations)

export async function features () {
  const resources = new firn.Resources({ memoryBudgetBytes: 1 << 28 })
  const db = new FirnLevel<firn.Tuple, string>('db', { resources, keyEncoding: firn.tupleEncoding.integers })
  await db.batch([{ type: 'add', key: ['a', 1], value: 1 }, { type: 'del', key: [null] }])
  await db.batch().add(['a'], 1).append(['b'], 'x', { expireAfter: 1 }).write()
  await db.transact(transaction => transaction.add(['a'], 1))
  await db.bulkLoad(db.iterator({ ...firn.tupleRange(['a'], firn.tupleEncoding.integers), expiry: true }))
  const sums: [bigint, number | bigint] = [await db.increment(['a'], 1n), await db.sublevel('a').increment('n')]
  await db.put(['a'], sums.join(), { expireAfter: Infinity })
  await db.bulkLoad([[['a'], 'b']])
  for await (const [, , expires] of db.sublevel('a').iterator({ expiry: true })) expires?.getTime()
  for await (const change of db.changesSince(await db.snapshot().sequence())) {
    if (change.type === 'put' && change.endsBatch) change.value.readUInt8()
  }
  for await (const change of db.changesSince(0, { prefix: ['a'], wait: Infinity, signal: AbortSignal.abort() })) {
    if (change.type === 'del') change.key.slice(1)
  }
  for (const stream of [new FirnLevel('a').changesSince(0, { prefix: 'a' }), (await db.keyspace('a')).changesSince(0, { prefix: 'a' }),
    db.sublevel('a').changesSince(0, { wait: 1 })]) {
    for await (const change of stream) if (change.type === 'put' && change.key === 'ab') change.value.toUpperCase()
    await stream.close().then(() => db.changesSince(stream.sequence))
  }
  await FirnLevel.rotateArchiveKey('archive', { archiveKeyFile: 'old', newArchiveKeyFile: 'new' })
}
