'use strict'

const test = require('tape')
const { newDatabase, failure, codeOf, contents, expiry } = require('./helpers')

const NOT_OPEN = 'FIRN_TRANSACTION_NOT_OPEN'

test('a transaction sees its start and its own writes, and commits them together', async function (t) {
  const db = newDatabase(t)
  const users = await db.keyspace('users', { valueEncoding: 'json' })
  await db.batch(['a', 'b', 'c', 'd'].map(key => ({ type: 'put', key, value: 'old' })))
  const transaction = await db.transaction()
  await users.put('later', 0)
  await transaction.put('a', 'new')
  await transaction.del('b')
  const before = transaction.keys()
  await transaction.clear({ gt: 'c' })
  await transaction.keyspace(users.sublevel('x', { valueEncoding: 'json' })).put('u', [1])
  t.same(await before.all(), ['a', 'c', 'd'])
  t.same(await transaction.values({ reverse: true }).all(), ['old', 'new'])
  t.same([await transaction.getMany(['a', 'b']), await transaction.hasMany(['c', 'd'])], [['new', undefined], [true, false]])
  t.same([await transaction.has('a'), await transaction.get('a', { valueEncoding: 'buffer' })], [true, Buffer.from('new')])
  t.same(await transaction.keyspace(users).iterator({ lt: 'a' }).all(), [['!x!u', [1]]])
  t.same([await db.get('a'), await users.has('!x!u')], ['old', false])
  await transaction.commit({ sync: true })
  t.same([await contents(db), await users.get('!x!u')], [{ a: 'new', c: 'old' }, [1]])
})

test('a commit conflicts with changes to what was read, and only with those', async function (t) {
  const db = newDatabase(t)
  const jobs = await db.keyspace('jobs')
  const cases = [
    [view => view.get('1'), '1', true], [view => view.has('absent'), 'absent', true], [view => view.get('1'), '2', false],
    [view => view.keys({ lt: '3' }).all(), '15', true], [view => view.keys({ limit: 1 }).all(), '2', false],
    [view => view.iterator().next(), '2', false]
  ]
  for (const [read, key, conflicts] of cases) {
    await Promise.all([db.clear(), jobs.clear(), jobs.put('1', ''), jobs.put('2', '')])
    const transaction = await jobs.transaction()
    await read(transaction)
    await transaction.keyspace(db).put('result', '')
    await jobs.put(key, 'changed')
    t.same([await codeOf(transaction.commit()), await db.has('result')], [conflicts ? 'FIRN_CONFLICT' : undefined, !conflicts], String(read))
  }
})

test('a commit waits for unawaited writes, fails with them, and keeps the call order', async function (t) {
  const db = newDatabase(t, { strict: true })
  await db.transact((transaction) => { transaction.keyspace(db.sublevel('opening')).put('k', '1') })
  for (const write of [view => view.put('k', null), view => view.put('k', '', { ttl: 1 }), view => view.clear({ limit: 1 }),
    view => view.put('k'.repeat(70_000), ''), view => view.del('k', { snapshot: db.snapshot() }), view => view.del('k', { sublevel: db })]) {
    t.ok(await codeOf(db.transact((transaction) => {
      transaction.put('partial', '')
      write(transaction)
    })), String(write))
  }
  const transaction = await db.transaction()
  await transaction.put('order', 'second')
  await Promise.all([db.put('order', 'first'), transaction.commit()])
  t.same(await contents(db), { '!opening!k': '1', order: 'second' })
})

test('a loop of transactions that use no key lets the event loop run', async function (t) {
  const db = newDatabase(t)
  await db.open()
  for (const step of [() => db.transact(() => {}), async () => (await db.transaction()).discard()]) {
    const turn = { hasRun: false }
    setImmediate(() => { turn.hasRun = true })
    for (let steps = 0; !turn.hasRun && steps < 10000; steps++) await step()
    t.ok(turn.hasRun)
  }
})

test('each put of a transaction has its own expiry', async function (t) {
  const db = newDatabase(t)
  const lifetimes = { a: undefined, brief: 1, c: undefined, long: 3_600_000 }
  await db.transact((transaction) => {
    for (const [key, expireAfter] of Object.entries(lifetimes)) transaction.put(key, '', { expireAfter })
  })
  await expiry(db, 'brief')
  t.same(await db.keys().all(), ['a', 'c', 'long'])
})

test('an ended transaction refuses all calls, and has closed its iterators', async function (t) {
  const db = newDatabase(t)
  for (const end of [transaction => transaction.commit(), transaction => transaction.discard(), () => db.close()]) {
    const transaction = await db.transaction()
    const [view, iterator] = [transaction.keyspace(db.sublevel('opening')), transaction.keys()]
    const pending = Promise.allSettled([transaction.get('k'), iterator.next(), view.put('k', ''), view.keys().all()])
    await end(transaction)
    await pending
    for (const use of [() => transaction.get('k'), () => view.put('k', ''), () => view.iterator(), () => transaction.commit()]) {
      t.is(await codeOf(use), NOT_OPEN)
    }
    t.is(await codeOf(iterator.next()), 'LEVEL_ITERATOR_NOT_OPEN')
    await transaction.discard()
  }
  await db.open() // A remaining snapshot would keep the lock.
  const other = await db.transaction()
  t.throws(() => other.keyspace(newDatabase(t)), /the transaction's database/)
  t.throws(() => other.keyspace('users'), /the transaction's database/)
})

test('close finishes a commit that has started, and discards other transactions', async function (t) {
  const db = newDatabase(t)
  const [committed, abandoned] = await Promise.all([db.transaction(), db.transaction()])
  await Promise.all([committed.put('committed', ''), abandoned.put('abandoned', '')])
  await Promise.all([committed.get('k'), committed.commit(), committed.discard(), db.close()])
  await db.open()
  t.same(await db.keys().all(), ['committed'])
})

test('hooks run in a transaction, and events follow its commit', async function (t) {
  const db = newDatabase(t)
  const [users, emails] = [db.sublevel('users'), await db.keyspace('emails')]
  users.hooks.prewrite.add(({ key, value }, batch) => batch.add({ type: 'put', key: value, value: key, sublevel: emails }))
  const events = []
  for (const level of [db, users]) level.on('write', operations => events.push(...operations.map(({ key }) => key)))
  db.on('clear', options => events.push(options))
  for (const commits of [false, true]) {
    const transaction = await db.transaction()
    await transaction.keyspace(users).put('1', 'ann@example.com')
    await transaction.clear({ gt: 'z' })
    t.is(await transaction.keyspace(emails).get('ann@example.com'), '1')
    t.same([events, await contents(emails)], [[], {}])
    await (commits ? transaction.commit() : transaction.discard())
  }
  t.same([events, await contents(emails)], [['!users!1', '1', { gt: 'z' }], { 'ann@example.com': '1' }])
})

test('transact commits each of many increments once', async function (t) {
  const db = newDatabase(t, { valueEncoding: 'json' })
  const values = await Promise.all(Array.from({ length: 100 }, () => db.transact(async (transaction) => {
    const count = (await transaction.get('count') ?? 0) + 1
    await transaction.put('count', count)
    return count
  })))
  t.same([await db.get('count'), new Set(values).size], [100, 100])
})

test('transact holds other writes back after four conflicts', async function (t) {
  const db = newDatabase(t)
  const writes = []
  await db.transact(async (transaction) => {
    await transaction.get('k')
    writes.push(db.put('k', String(writes.length + 1)))
    await transaction.put('k', 'transaction')
  })
  await Promise.all(writes)
  t.ok(writes.length >= 5)
  t.is(await db.get('k'), String(writes.length), 'the last write waited for the commit')
})

test('transact gives up on a body that waits for a conflicting write', async function (t) {
  const db = newDatabase(t)
  const { setTimeout } = globalThis
  globalThis.setTimeout = callback => setTimeout(callback)
  t.teardown(() => { globalThis.setTimeout = setTimeout })
  for (const [attempts, expected] of [[1, 1], [5, 5], [undefined, 7]]) {
    let runs = 0
    const error = await failure(db.transact(async (transaction) => {
      await transaction.get('k')
      await db.put('k', String(++runs))
      await transaction.put('k', 'transaction')
    }, { attempts }))
    t.same([error.code, runs, await db.get('k')], ['FIRN_CONFLICT', expected, String(expected)])
  }
  t.match((await failure(db.transact(() => {}, { attempts: 0 }))).message, /'attempts' must be/)
})

test('an error of the body is final, and nothing is written', async function (t) {
  const db = newDatabase(t)
  const error = Object.assign(new Error('of another transaction'), { code: 'FIRN_CONFLICT' })
  const views = []
  t.is(await failure(db.transact(async (transaction) => {
    views.push(transaction)
    await transaction.put('k', '')
    throw error
  })), error)
  t.same([views.length, await codeOf(views[0].get('k')), await contents(db)], [1, NOT_OPEN, {}])
})

test('close ends a hold whose body never returns', async function (t) {
  const db = newDatabase(t)
  const { setTimeout } = globalThis
  globalThis.setTimeout = () => {}
  t.teardown(() => { globalThis.setTimeout = setTimeout })
  let runs = 0
  await new Promise(resolve => db.transact(async (transaction) => {
    await transaction.put('k', await transaction.get('k') ?? '')
    if (++runs < 5) return db.put('k', String(runs))
    resolve()
    await new Promise(() => {})
  }))
  await Promise.all([db.put('k', 'held'), db.close()])
  await db.open()
  t.is(await db.get('k'), 'held')
})

test('transact refuses a body that has not run, or has left work', async function (t) {
  const db = newDatabase(t)
  function * pay (transaction) { yield transaction.put('paid', '') }
  async function * payLater (transaction) { yield transaction.put('paid', '') }
  for (const body of [pay, payLater, pay.bind(null), async transaction => payLater(transaction.keyspace(db))]) {
    t.is(await codeOf(db.transact(body)), 'FIRN_INVALID_ARGUMENT')
  }
  const code = await codeOf(db.transact(async (transaction) => {
    await transaction.put('ordered', '')
    return pay(transaction)
  }))
  t.same([code, await contents(db)], ['FIRN_INVALID_ARGUMENT', {}])
})
