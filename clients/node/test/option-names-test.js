'use strict'
// Mistaken options are refused. Other unknown ones get a warning, or are refused if the database is strict.

const { once } = require('events')
const test = require('tape')
const { FirnLevel } = require('..')
const { newPath, newDatabase, failure, contents } = require('./helpers')

const strict = true

const OPERATIONS = [
  (level, options) => level.get('k', options),
  (level, options) => level.getSync('k', options),
  (level, options) => level.getMany(['k'], options),
  (level, options) => level.has('k', options),
  (level, options) => level.put('k', 'v', options),
  (level, options) => level.del('k', options),
  (level, options) => level.batch([{ type: 'put', key: 'k', value: 'v' }], options),
  (level, options) => level.batch([{ type: 'del', key: 'k', ...options }]),
  (level, options) => level.batch().put('k', 'v', options).write(),
  (level, options) => level.batch().del('k').write(options),
  (level, options) => level.clear({ lt: 'z', ...options }),
  (level, options) => level.iterator(options).all(),
  (level, options) => level.keys(options).all(),
  (level, options) => level.values(options).all()
]

async function messageOf (work) {
  const error = await failure(work)
  return (error.cause ?? error).message ?? ''
}

// Resolves to the names of the options that the work is warned of.
async function warningsOf (work) {
  const { emitWarning } = process
  const names = []
  process.emitWarning = message => names.push(/'(\w+)'/.exec(message)?.[1])
  await work().finally(() => { process.emitWarning = emitWarning })
  return names
}

test('with strict, each call refuses an unknown option by name', async function (t) {
  const db = newDatabase(t, { strict })
  const options = { strict, colour: 1 }
  t.throws(() => db.iterator(options), { code: 'FIRN_INVALID_ARGUMENT' }, 'while opening')
  const sublevel = db.sublevel('a')
  const levels = [db, sublevel, await db.keyspace('a')]
  const calls = [() => newDatabase(t, options).open(), () => newDatabase(t, options).put('k', 'v'), () => db.keyspace('b', options),
    () => db.sublevel('b', options).get('k'), () => newDatabase(t, options).sublevel('b').get('k'),
    () => db.transaction(options), () => db.transact(() => {}, options),
    async () => (await db.transaction()).commit(options), () => db.transact(transaction => transaction.get('k', options)),
    () => db.approximateSize('a', 'b', options), () => db.setScrub(options), () => db.catchUp(options), () => db.syncArchive(options),
    () => FirnLevel.listArchive(newPath(), options), () => FirnLevel.restoreArchive(newPath(), newPath(), {}, options)]
  for (const call of calls) t.match(await messageOf(call), /^The option 'colour' has no effect on/, String(call))
  for (const level of levels) {
    for (const operation of OPERATIONS) t.match(await messageOf(() => operation(level, options)), /'colour'/, String(operation))
  }
  t.same([await contents(db), await db.keyspaces()], [{}, ['a']])
})

test('mistakes are refused with advice, even if a hook could read them', async function (t) {
  const db = newDatabase(t)
  t.match(await messageOf(db.put('k', 'v', { ttl: 5 })), /'ttl' has no effect on put\(\): use 'expireAfter'.*'userlandOptions'/)
  t.match(await messageOf(db.clear({ prefix: 'a' })), /'prefix'.*use 'gte' and 'lt'/)
  t.match(await messageOf(newDatabase(t, { cacheBytes: 1 << 30 }).open()), /'cacheBytes' has no effect without/)
  db.on('write', () => {})
  const users = await db.keyspace('users')
  const transaction = await db.transaction()
  for (const [call, message] of [
    [() => newDatabase(t, { read_only: true }).on('write', () => {}).open(), /'read_only'.*use 'readOnly'/],
    [() => newDatabase(t, { readonly: true }).clear(), /'readonly'.*use 'readOnly'/],
    [() => newDatabase(t, { expireAfter: 1 }).open(), /set it on a put/],
    [() => newDatabase(t, { archive: newPath(), encryptionKey: Buffer.alloc(32) }).open(), /'encryptionKey'.*use 'archiveKey'/],
    [() => db.put('k', 'v', { expiresIn: 5 }), /'expiresIn'.*use 'expireAfter'/],
    [() => db.del('k', { fsync: true }), /'fsync'.*use 'sync'/],
    [() => db.keys({ startsWith: 'a' }).all(), /'startsWith'.*use 'gte' and 'lt'/],
    [() => db.clear({ gte: 'a', before: 'b' }), /'before'.*use 'gte' and 'lt'/],
    [() => db.keys({ descending: true }).all(), /'descending'.*use 'reverse'/],
    [() => newDatabase(t, { compression: 'snappy' }).open(), /'compression' must be/],
    [() => newDatabase(t, { writeBufferSize: '1 GiB' }).open(), /'writeBufferSize' must be/],
    [() => newDatabase(t, { resources: {} }).open(), /'resources' must be/],
    [() => newDatabase(t, { strict: 'no' }), /'strict' must be/],
    [() => db.keys({ prefix: 'a' }), /'prefix'.*use 'gte' and 'lt'/],
    [() => users.values({ start: 'a', end: 'b' }), /'start'.*use 'gte' and 'lt'/],
    [() => db.sublevel('a').iterator({ Reverse: true }), /use 'reverse'/],
    [() => transaction.keys({ limit: '5' }), /'limit'.*an integer/],
    [() => transaction.commit({ durability: 'disk' }), /use 'sync'/],
    [() => db.transact(() => {}, true), /must be an object/],
    [() => db.bulkLoad([], { TTL: 5 }), /use 'expireAfter'/],
    [() => db.changesSince(0, { key_encoding: 'utf8' }), /use 'keyEncoding'/],
    [() => FirnLevel.listArchive(newPath(), { archive_key: Buffer.alloc(32) }), /use 'archiveKey'/],
    [() => db.open({ readOnly: true }), /'readOnly'.*already open/],
    [() => db.clear({ limit: '5' }), /'limit'.*an integer/],
    [() => db.put('k', 'v', { expire_after: 1 }), /use 'expireAfter'/],
    [() => db.put('k', 'v', { sublevel: users }), /'sublevel'.*in a batch/],
    [() => db.put('k', 'v', { transaction }), /call the transaction/],
    [() => db.del('k', { expireAfter: 1 }), /'expireAfter' has no effect on del/],
    [() => db.batch([{ type: 'del', key: 'k', keyspace: users }]), /pass the keyspace as 'sublevel'/],
    [() => db.batch().put('k', 'v').write({ expireAfter: 1 }), /set it on a put/],
    [() => db.sublevel('a', { expireAfter: 1 }), /on a sublevel/],
    [() => db.keyspace('a', { readOnly: true }), /set it on the database/]
  ]) t.match(await messageOf(call), message)
})

test('the options of classic-level, and unset ones, keep working', async function (t) {
  const options = { cacheSize: 1, blockSize: 1, maxOpenFiles: 1, blockRestartInterval: 1, maxFileSize: 1, multithreading: true }
  const db = newDatabase(t, { ...options, strict, prefix: 'level-js-', version: 1, colour: undefined })
  await db.sublevel('a', options).open()
  for (const operation of OPERATIONS) await operation(db, { sync: true, fillCache: false, valueEncoding: 'utf8', colour: null })
  t.same(await db.keys({ highWaterMarkBytes: 1 }).all(), [])
})

test('hooks, listeners, plugins, subclasses and wrappers get their own options', async function (t) {
  const options = { strict, tenant: 'a', version: 2 }
  const extended = extend => () => {
    const db = new FirnLevel(newPath(), options)
    extend(db)
    return db
  }
  for (const create of [
    extended(db => db.hooks.prewrite.add(() => {})),
    extended(db => db.on('write', () => {})),
    extended(db => { db.put = db.put.bind(db) }),
    () => new (class extends FirnLevel {})(newPath(), options),
    () => new FirnLevel(newPath(), { ...options, userlandOptions: Object.keys(options) })
  ]) {
    const db = create()
    await db.open()
    for (const operation of OPERATIONS) t.is(await messageOf(() => operation(db, options)), '')
    await db.close()
  }
  const nested = newDatabase(t, { strict }).sublevel('a').sublevel('b')
  nested.hooks.prewrite.add((operation) => { operation.added = operation.tenant })
  t.is(await messageOf(nested.put('k', 'v', options)), '', "the sublevel's parents accept them too")
})

test('the operations of a write event can be written to another database', async function (t) {
  const [db, copy] = [newDatabase(t), newDatabase(t, { strict })]
  const [[operations]] = await Promise.all([once(db, 'write'), db.transact(transaction => transaction.put('k', 'v'))])
  await copy.batch(operations)
  t.same(await contents(copy), { k: 'v' })
})

test("a listener does not excuse Firn's own options in the wrong place", async function (t) {
  const db = newDatabase(t).on('write', () => {})
  await db.open()
  const misplaced = { ttl: 5, transaction: 17, durability: 'disk', reader: true, archive: 'a', inMemory: true, read_only: true, at: { sequence: 1 } }
  for (const [name, value] of Object.entries(misplaced)) {
    const calls = [...OPERATIONS, (db, options) => db.keyspace('a', options), (db, options) => db.sublevel('a', options)]
    for (const call of calls) t.match(await messageOf(() => call(db, { [name]: value })), new RegExp(`'${name}' has no effect`))
  }
  await newDatabase(t, { strict, userlandOptions: ['archive'] }).put('k', 'v', { archive: true })
})

test("a sublevel warns of classic-level's tuning options", async function (t) {
  const db = newDatabase(t).on('write', () => {})
  t.same(await warningsOf(async () => {
    await db.put('k', '', { tenant: 'a', at: 5 })
    await db.sublevel('a', { compression: false, writeBufferSize: 1, cacheSize: 1 }).open()
    await newDatabase(t, { userlandOptions: ['ttl'] }).put('k', '', { ttl: 1 })
  }), ['compression', 'writeBufferSize'])
})

test('with strict, a method without options refuses them', async function (t) {
  const db = newDatabase(t, { strict })
  const options = { strict, keep: 3 }
  for (const call of [() => db.backup(newPath(), options), () => db.checkpoint(newPath(), options), () => db.verify(options),
    () => db.keyspaces(options), () => db.dropKeyspace('a', options), () => FirnLevel.restore(newPath(), newPath(), options),
    () => db.transact(transaction => transaction.keyspace(db, options))]) {
    t.match(await messageOf(call), /^The option 'keep' has no effect on/, String(call))
  }
})

test('opening an open database refuses the options that are not in effect', async function (t) {
  const db = newDatabase(t, { compression: 'zstd' })
  await db.open()
  t.match(await messageOf(db.open({ readOnly: true })), /'readOnly'/)
  t.match(await messageOf(db.open({ compression: 'zstd', createIfMissing: false, durability: 'disk' })), /'durability'/)
  await db.close()
  t.same(await warningsOf(() => Promise.all([db.open({ readOnly: true }), db.open({ readOnly: true })])), [])
  t.is((await failure(db.put('k', 'v'))).code, 'LEVEL_READONLY')
})

test('an unknown option gets one warning, and the call goes on', async function (t) {
  const options = { updatedAt: 5, at: 5 }
  for (const operation of OPERATIONS) {
    const db = newDatabase(t, { inMemory: true })
    const levels = [db, await db.keyspace('a'), db]
    t.same(await warningsOf(async () => {
      for (const level of levels) await operation(level, options)
    }), Object.keys(options), String(operation))
    await db.close()
  }
})

test("an application's configuration works for every call", async function (t) {
  const config = { location: newPath(), archive: newPath(), durability: 'disk', strict: false }
  const warned = await warningsOf(async () => {
    const db = new FirnLevel(config.location, config)
    await db.sublevel('users', config).put('k', '1', config)
    await (await db.keyspace('users', config)).transact(transaction => transaction.put('k', '2', config), config)
    db.setScrub(config)
    await db.syncArchive(config)
    await db.backup(newPath(), config)
    t.same(await contents(db), { '!users!k': '1' })
    await db.close()
    t.same((await FirnLevel.verifyArchive(config.archive, config)).damage, [])
  })
  t.same([...new Set(warned)], ['location'])
})

test('a warning names the cause and both switches', async function (t) {
  const [[warning]] = await Promise.all([once(process, 'warning'), newDatabase(t).put('k', 'v', { colour: 1 })])
  t.match(warning.message, /'colour' has no effect on put\(\): remove it.*'userlandOptions'.*'strict: true'/)
})

test('records with ever new properties neither flood the log nor hide a mistake', async function (t) {
  const records = Array.from({ length: 100 }, (_, i) => ({ type: 'del', key: 'k', [i < 99 ? `day${i}` : 'ttl']: 1 }))
  const warned = await warningsOf(async () => t.match(await messageOf(newDatabase(t).batch(records)), /'ttl'/))
  t.is(warned.length, 32)
})

test('open() can make a database strict', async function (t) {
  const db = newDatabase(t)
  t.same(await warningsOf(() => db.get('k', { colour: 1 })), ['colour'])
  await db.close()
  await db.open({ strict })
  t.match(await messageOf(db.get('k', { colour: 1 })), /'colour'/)
})

test('clear() refuses a range that it would ignore, even with a listener', async function (t) {
  const db = newDatabase(t).on('write', () => {})
  for (const level of [db, db.sublevel('a').sublevel('b'), await db.keyspace('a')]) {
    await level.batch(['a', 'b', 'c'].map(key => ({ type: 'put', key, value: '' })))
    await level.clear({ gte: 'b', lt: 'c' })
    for (const options of [{ prefix: 'a' }, { prefix: 'a', gte: 'a' }, { start: 'c' }, { gt: '', end: 'b' }, { GTE: 'c' }]) {
      t.match(await messageOf(level.clear(options)), /has no effect on clear\(\): use 'gte'/, JSON.stringify(options))
      t.match(await messageOf(db.transact(transaction => transaction.keyspace(level).clear(options))), /has no effect on clear/)
    }
    t.same(await level.keys().all(), ['a', 'c'])
    await warningsOf(() => level.clear({ prefix: '', reason: 'reset' }))
    t.same(await contents(level), {})
  }
})

test('a call that would miss its level, transaction or encryption fails without strict', async function (t) {
  const db = newDatabase(t)
  const [sublevel, keyspace, transaction] = [db.sublevel('a'), await db.keyspace('a'), await db.transaction()]
  for (const options of [{ sublevel }, { keyspace }, { transaction }]) {
    for (const call of [() => db.put('k', 'v', options), () => db.get('k', options), () => db.sublevel('b').clear(options)]) {
      t.match(await messageOf(call), /has no effect/, String(call))
    }
  }
  t.match(await messageOf(newDatabase(t, { archive: newPath(), archive_key: Buffer.alloc(32) }).open()), /use 'archiveKey'/)
})

test('a call on a sublevel may name that sublevel', async function (t) {
  const db = newDatabase(t)
  const sublevel = db.sublevel('a')
  await sublevel.put('k', 'v', { sublevel })
  t.same([await contents(db), await sublevel.hasMany(['k'], { sublevel })], [{ '!a!k': 'v' }, [true]])
  await warningsOf(async () => {
    for (const operation of OPERATIONS) t.is(await messageOf(() => operation(sublevel, { sublevel })), '', String(operation))
  })
})

test('clear() does not delete everything beside an argument that it would ignore', async function (t) {
  const db = newDatabase(t, { userlandOptions: ['reason'] })
  const keyspace = await db.keyspace('a')
  const mistaken = ['a', 5, Buffer.from('a'), ['a'], /a/, keyspace, { keys: ['a'] }, { limit: '1' }, { limit: 1.5 }, { limit: 1n }, { expireAfter: 1 }]
  const unknown = [{ sublevel: 'users' }, { keyspace: 'users' }, { matching: 'a' }, { olderThan: 'b', limit: -1 }]
  const check = async (refused, accepted) => {
    for (const level of [() => db, () => db.sublevel('a'), () => keyspace]) {
      await level().put('k', '')
      await warningsOf(() => level().clear({ olderThan: 'b', lt: 'b' }))
      for (const argument of refused) {
        t.match(await messageOf(level().clear(argument)), /would delete every key|'limit' must be/)
        t.is((await failure(db.transact(transaction => transaction.keyspace(level()).clear(argument)))).code, 'FIRN_INVALID_ARGUMENT')
      }
      t.ok(await level().has('k'))
      await level().clear(accepted)
      t.same(await contents(level()), {})
    }
  }
  await check([...mistaken, ...unknown], { reason: 'reset', keys: true, limit: Infinity })
  db.on('clear', () => {})
  await check(mistaken, { tenant: 'a' })
})

test("a chained batch's write() may name only the level of all its operations", async function (t) {
  const db = newDatabase(t)
  for (const sublevel of [db.sublevel('a'), await db.keyspace('a')]) {
    const named = () => db.batch().put('dropped', '').clear().put('k', '', { sublevel }).del('other', { sublevel })
    for (const batch of [db.batch().put('k', ''), named().del('k')]) {
      t.match(await messageOf(batch.write({ sublevel })), /'sublevel'.*set it on each/)
    }
    t.same([await db.has('k'), await sublevel.has('k')], [false, false])
    t.same(await warningsOf(() => named().write({ sublevel })), [])
    t.same(await contents(sublevel), { k: '' })
  }
})
