'use strict'
// Commits and maintenance take their place among the writes when they are called.

const test = require('tape')
const { FirnLevel } = require('..')
const { newPath, newDatabase, codeOf, contents, expiry } = require('./helpers')

const COUNT = 1000 // More than a worker takes at once.

// Starts writes, and returns a function that tells whether the last has resolved.
function startWrites (level) {
  let isWritten = false
  for (let i = 1; i < COUNT; i++) level.put(String(i), '')
  level.put('last', '').then(() => { isWritten = true })
  return () => isWritten
}

// Ways to leave work in progress when the commit is called.
const PREPARATIONS = [
  view => { view.put('k', 'commit') },
  view => { view.clear({ gt: 'x' }); view.del('k'); view.put('k', 'commit') },
  view => { view.keys(); return view.put('k', 'commit') },
  view => { view.get('other'); view.put('k', 'commit') }
]

test('a commit precedes later writes, and close waits for it', async function (t) {
  const db = newDatabase(t)
  for (const level of [db, db.sublevel('a'), await db.keyspace('a')]) {
    for (const prepare of PREPARATIONS) {
      for (const [next, expected] of [[() => level.put('k', 'later'), 'later'], [() => db.close(), 'commit']]) {
        await level.open()
        const transaction = await db.transaction()
        const prepared = prepare(transaction.keyspace(level))
        if (prepared) await prepared
        const [code] = await Promise.all([codeOf(transaction.commit()), next()])
        await db.open()
        await level.open()
        t.same([code, await level.get('k')], [undefined, expected], `${prepare}, then ${next}`)
      }
    }
  }
})

test('a commit that waits for a sublevel blocks neither writes nor close', async function (t) {
  const db = newDatabase(t)
  const [first, second] = [await db.transaction(), await db.transaction()]
  const sublevel = db.sublevel('a')
  sublevel.hooks.postopen.add(() => db.put('opened', ''))
  first.keyspace(sublevel).put('k', '')
  await first.commit()
  second.put('partial', '')
  second.keyspace(db.sublevel('b')).put('k', '')
  t.is((await Promise.all([codeOf(second.commit()), db.close()]))[0], 'FIRN_TRANSACTION_NOT_OPEN')
  await db.open()
  t.same(await contents(db), { '!a!k': '', opened: '' })
})

test("a write that fails after its hook's write still fails the commit", async function (t) {
  const db = newDatabase(t)
  const transaction = await db.transaction()
  db.hooks.prewrite.add(({ key }) => {
    if (key === 'audit') return
    transaction.put('audit', '')
    throw new Error('invalid')
  })
  transaction.put('k', '')
  t.same([await codeOf(transaction.commit()), await contents(db)], ['LEVEL_HOOK_ERROR', {}])
})

test('copies have the writes and commits that were called before them', async function (t) {
  for (const copy of [
    db => db.backup(newPath()),
    (db, location = newPath()) => db.checkpoint(location).then(() => location)
  ]) {
    const db = newDatabase(t)
    const transaction = await db.transaction()
    startWrites(db)
    transaction.put('committed', '')
    const [, location] = await Promise.all([transaction.commit(), copy(db), db.close()])
    const copied = new FirnLevel(location, { readOnly: true })
    t.is((await copied.keys().all()).length, COUNT + 1, String(copy))
    await copied.close()
  }
})

test('maintenance follows earlier writes, and close waits for it', async function (t) {
  const db = newDatabase(t, { archive: newPath() })
  for (const maintain of [() => db.verify(), () => db.syncArchive(), () => db.compactRange('a', 'b'),
    users => users.compactRange('a', 'b'), () => db.dropKeyspace('users')]) {
    await db.open()
    const users = await db.keyspace('users')
    const isWritten = startWrites(users)
    t.ok((await Promise.all([maintain(users).then(isWritten), db.close()]))[0], String(maintain))
  }
})

test('a limited clear sees earlier writes, unless it has a snapshot', async function (t) {
  const db = newDatabase(t)
  for (const level of [db, db.sublevel('a'), await db.keyspace('a')]) {
    await level.open()
    startWrites(level)
    await Promise.all([level.clear({ limit: COUNT - 1 }), level.put('0', '')])
    t.same(await level.keys().all(), ['0', 'last'])
    const snapshot = level.snapshot()
    await Promise.all([level.put('z', ''), level.clear({ limit: 1, reverse: true, snapshot })])
    t.same(await level.keys().all(), ['0', 'z'])
  }
})

test("a keyspace's new expiry does not apply to earlier puts", async function (t) {
  const db = newDatabase(t)
  const sessions = await db.keyspace('sessions')
  startWrites(sessions)
  await db.keyspace('sessions', { expireAfter: 1 })
  await sessions.put('later', '')
  await expiry(sessions, 'later')
  t.is((await sessions.keys().all()).length, COUNT)
})

test('a transaction that holds writes back can open a keyspace with an expiry', async function (t) {
  const db = newDatabase(t)
  const { setTimeout } = globalThis
  globalThis.setTimeout = () => {} // The hold never times out.
  t.teardown(() => { globalThis.setTimeout = setTimeout })
  let runs = 0
  await db.transact(async (transaction) => {
    await transaction.put('k', await transaction.get('k') ?? '')
    await (++runs < 5 ? db.put('k', String(runs)) : db.keyspace('sessions', { expireAfter: 1 }))
  })
  t.same([runs, await db.keyspaces()], [5, ['sessions']])
})

test('calls on a keyspace do not overtake an open that waits for writes', async function (t) {
  const db = newDatabase(t)
  await db.open()
  const afterDelayedOpen = async (name, call) => {
    let isOpen = false
    startWrites(db)
    db.keyspace(name, { expireAfter: 1 }).then(() => { isOpen = true })
    const result = await call()
    t.ok(isOpen, String(call))
    return result
  }
  await afterDelayedOpen('a', () => db.keyspace('a'))
  await afterDelayedOpen('b', () => db.dropKeyspace('b'))
  t.same(await afterDelayedOpen('c', () => db.keyspaces()), ['a', 'c'])
})
