'use strict'
// What keyspaces add to abstract-level's suite, and expiry.

const test = require('tape')
const { newDatabase, failure, codeOf, contents, expiry } = require('./helpers')

const HOUR = 3_600_000

test('keyspaces are isolated, listed and dropped', async function (t) {
  const db = newDatabase(t)
  const [users, orders] = await Promise.all([db.keyspace('users', { valueEncoding: 'json' }), db.keyspace('örders')])
  await Promise.all([db.put('k', 'db'), users.put('k', { age: 1 }), orders.put('k', 'order')])
  t.same([users.name, await db.keyspaces()], ['users', ['users', 'örders']])
  t.same(await Promise.all([db, users, orders].map(contents)), [{ k: 'db' }, { k: { age: 1 } }, { k: 'order' }])
  await db.clear()
  t.is(orders.getSync('k'), 'order')

  const [, , again] = await Promise.all([users.put('l', 1), db.dropKeyspace('users'), db.keyspace('users')])
  t.same(await contents(again), {})
  const uses = [() => users.get('k'), () => users.getSync('k'), () => users.has('k'), () => users.put('k', 1), () => users.clear(),
    () => users.keys().all(), () => db.batch([{ type: 'del', key: 'k', sublevel: users }]), () => db.dropKeyspace('none'),
    () => users.transact(transaction => transaction.put('k', 1))]
  for (const use of uses) t.is(await codeOf(use), 'FIRN_NOT_FOUND', String(use))
})

test('a name that is not UTF-8 is a Buffer', async function (t) {
  const db = newDatabase(t)
  const name = Buffer.from([0xff])
  await (await db.keyspace(name)).put('k', 'v')
  await db.keyspace(Buffer.from('\ufffd😀'))
  const names = await db.keyspaces()
  t.same(names, ['\ufffd😀', name])
  t.same(await Promise.all(names.map(async name => contents(await db.keyspace(name, { createIfMissing: false })))), [{}, { k: 'v' }])
  await db.dropKeyspace(name)
  t.same(await db.keyspaces(), ['\ufffd😀'])
})

test('opening a keyspace reports why it fails', async function (t) {
  const db = newDatabase(t)
  t.is(await codeOf(db.keyspace('a', { createIfMissing: false })), 'FIRN_NOT_FOUND')
  await db.keyspace('a', { errorIfExists: true, compression: 'zstd' })
  t.is(await codeOf(db.keyspace('a', { errorIfExists: true })), 'FIRN_ALREADY_EXISTS')
  for (const name of ['', 7, undefined, Buffer.alloc(0), '\udcff']) t.match((await failure(db.keyspace(name))).message, /'name' must be/)
  t.match((await failure(db.keyspace('b', { compression: 'gzip' }))).message, /'compression' must be/)
  t.same(await db.keyspaces(), ['a'])
  const [late] = await Promise.all([codeOf(db.keyspace('a')), db.close()])
  t.is(late, 'LEVEL_DATABASE_NOT_OPEN')
})

test('a keyspace closes with its database, and can be opened again', async function (t) {
  const db = newDatabase(t)
  const users = await db.keyspace('users')
  await Promise.all([users.put('k', 'v'), db.close()])
  t.is(users.status, 'closed')
  await db.open()
  t.is(await codeOf(db.batch([{ type: 'del', key: 'k', sublevel: users }])), 'LEVEL_DATABASE_NOT_OPEN')
  await users.open()
  t.is(await users.get('k'), 'v')
})

test('a batch on any level writes to any other', async function (t) {
  const db = newDatabase(t)
  const users = await db.keyspace('users', { keyEncoding: 'buffer' })
  const levels = [db, db.sublevel('a'), db.sublevel('a').sublevel('b'), db.sublevel('a').sublevel('e'), users,
    users.sublevel('c').sublevel('d')]
  await Promise.all(levels.map(level => level.open()))
  const present = () => Promise.all(levels.map(level => level.has('k')))
  for (const [from, writer] of levels.entries()) {
    for (const [to, sublevel] of levels.entries()) {
      for (const del of [() => writer.batch().del('k', { sublevel }).write(), () => writer.batch([{ type: 'del', key: 'k', sublevel }])]) {
        await writer.batch(levels.map(sublevel => ({ type: 'put', key: 'k', value: 'v', sublevel })))
        await del()
        t.same(await present(), levels.map(level => level !== sublevel), `from ${from} to ${to}`)
      }
      await writer.batch().put('k', 'w', { sublevel }).write()
      t.is(await sublevel.get('k'), 'w')
    }
  }
})

test("a chained delete of a sibling's key reaches only the listeners above that key", async function (t) {
  const db = newDatabase(t)
  const parent = db.sublevel('p')
  const [writer, sibling] = [parent.sublevel('a'), parent.sublevel('b')]
  await Promise.all([writer.open(), sibling.open()])
  const keys = []
  for (const level of [db, parent, writer]) level.on('write', operations => keys.push(...operations.map(({ key }) => key)))
  await writer.batch().del('k', { sublevel: sibling }).write()
  t.same(keys, ['!p!!b!k', '!b!k'])
})

test('a batch across keyspaces is atomic, and its event has only the keys of its level', async function (t) {
  const db = newDatabase(t)
  const users = await db.keyspace('users', { valueEncoding: 'json' })
  const events = []
  db.on('write', operations => events.push(Array.from(operations, operation => operation.key)))
  await db.batch([{ type: 'put', key: 'u', value: [1], sublevel: users }, { type: 'put', key: 'own', value: '1' }])
  await db.batch().del('none', { sublevel: users }).write()
  t.same([await users.get('u'), events], [[1], [['own']]])

  const other = await newDatabase(t).keyspace('users')
  t.match((await failure(db.batch([{ type: 'del', key: 'own' }, { type: 'del', key: 'u', sublevel: other }]))).message, /of this database/)
  await db.dropKeyspace('users')
  t.is(await codeOf(db.batch([{ type: 'del', key: 'own' }, { type: 'del', key: 'u', sublevel: users }])), 'FIRN_NOT_FOUND')
  t.is(await db.get('own'), '1')
})

test('a snapshot covers all keyspaces of its database', async function (t) {
  const db = newDatabase(t)
  const users = await db.keyspace('users')
  await users.put('k', 'old')
  const snapshot = db.snapshot()
  await users.put('k', 'new')
  t.same([await users.get('k', { snapshot }), await users.values({ snapshot }).all()], ['old', ['old']])
  const other = newDatabase(t)
  t.throws(() => other.iterator({ snapshot }), /'snapshot' must be/)
  t.match((await failure(other.get('k', { snapshot }))).message, /'snapshot' must be/)
})

test('only the puts that ask for it expire', async function (t) {
  const db = newDatabase(t)
  const [brief, long] = [{ expireAfter: 0.5 }, { expireAfter: HOUR }]
  await db.put('a', '1', brief)
  await db.put('kept', '1', long)
  await db.batch([{ type: 'put', key: 'b', value: '1', ...brief }, { type: 'put', key: 'plain', value: '1' }])
  await db.batch([{ type: 'put', key: 'c', value: '1' }, { type: 'put', key: 'own', value: '1', ...long }], brief)
  await db.batch().put('d', '1', brief).put('chained', '1').write()
  await db.transact(transaction => transaction.put('e', '1', brief))
  for (const key of 'abcde') await expiry(db, key)
  t.same(await db.keys().all(), ['chained', 'kept', 'own', 'plain'])
  for (const expireAfter of [0, -1, NaN, -Infinity, 1e300, '5', new Date()]) {
    t.match((await failure(db.put('a', '1', { expireAfter }))).message, /'expireAfter' must be/)
  }
})

test('a put that a hook adds does not inherit the expiry', async function (t) {
  const db = newDatabase(t)
  for (const level of [db.sublevel('sessions'), db]) {
    level.hooks.prewrite.add((operation, batch) => batch.add({ type: 'put', key: 'last', value: operation.key }))
    await level.put('k', '1', { expireAfter: 1 })
    await expiry(level, 'k')
    t.is(await level.get('last'), 'k')
  }
})

test('a keyspace stores its default expiry', async function (t) {
  const db = newDatabase(t)
  await db.keyspace('sessions', { expireAfter: 1 })
  await db.close()
  await db.open()
  const sessions = await db.keyspace('sessions')
  await sessions.put('kept', '1', { expireAfter: HOUR })
  await db.transact(transaction => Promise.all([transaction.put('k', '1'), transaction.keyspace(sessions).put('k', '1')]))
  await expiry(sessions, 'k')
  t.same([await contents(sessions), await contents(db)], [{ kept: '1' }, { k: '1' }])

  await db.keyspace('sessions', { expireAfter: 0 })
  await sessions.put('k', '2')
  await sessions.put('clock', '1', { expireAfter: 2 })
  await expiry(sessions, 'clock')
  t.is(await sessions.get('k'), '2')
})

test("a put that a hook adds does not inherit the batch's sublevel", async function (t) {
  const db = newDatabase(t)
  const writer = db.sublevel('a')
  writer.hooks.prewrite.add((operation, batch) => batch.add({ type: 'put', key: 'last', value: operation.key }))
  await writer.batch([{ type: 'put', key: 'k', value: 'v' }], { sublevel: db.sublevel('b') })
  t.same(await contents(db), { '!a!last': 'k', '!b!k': 'v' })
})
