'use strict'
// A transaction that keeps conflicting holds back only what conflicts with it.

const test = require('tape')
const { KeySet, rangeOfKey, ALL_KEYS } = require('../lib/key-set')
const { WriteGate } = require('../lib/write-gate')
const { newDatabase } = require('./helpers')

// Holds never time out, so a write that wrongly waits leaves its test unfinished.
async function openWithoutTimeouts (t) {
  const { setTimeout } = globalThis
  globalThis.setTimeout = () => {}
  t.teardown(() => { globalThis.setTimeout = setTimeout })
  const db = newDatabase(t)
  await db.open()
  return db
}

// Conflicts on `key` until it has a hold, and then calls `whileHolding`. Resolves to its attempts.
function starve (db, key, whileHolding, read) {
  let runs = 0
  return db.transact(async (transaction) => {
    await read?.(transaction)
    await transaction.put(key, await transaction.get(key) ?? '')
    if (++runs < 5) await db.put(key, String(runs))
    if (runs === 5) await whileHolding()
    return runs
  })
}

// Gives a write that is not held the time to be applied.
async function readSeveralTimes (db) {
  for (let i = 0; i < 10; i++) await db.get('k')
}

test('each kind of write waits only if it touches what was read', async function (t) {
  const db = await openWithoutTimeouts(t)
  const users = await db.keyspace('users')
  const read = async (transaction) => {
    await transaction.keyspace(users).has('b')
    await transaction.keyspace(users).keys({ gt: 'd', lte: 'é' }).all()
  }
  for (const write of [
    (level, key) => level.put(Buffer.from(key), '', { keyEncoding: 'buffer' }),
    (level, key) => level.del(key),
    (level, key) => level.clear({ gte: key, lte: key }),
    (level, key) => db.batch([{ type: 'del', key: 'a' }, { type: 'del', key, sublevel: level === db ? null : level }]),
    (level, key) => level.transact(transaction => transaction.put(key, '')),
    (level, key) => level.transaction().then(transaction => Promise.all([transaction.del(key), transaction.commit()]))
  ]) {
    for (const key of ['b', 'é']) {
      let held
      await starve(db, 'k', async () => {
        await Promise.all([write(db, key), write(users, 'bb'), write(users, 'd'), write(users, 'éa')])
        held = write(users, key).then(() => 'written')
        t.is(await Promise.race([held, readSeveralTimes(db)]), undefined, `${write} to ${key}`)
      }, read)
      await held
    }
  }
  await db.keyspace('other')
  let dropped
  t.is(await starve(db, 'k', async () => {
    await db.dropKeyspace('other')
    dropped = db.dropKeyspace('users')
    await readSeveralTimes(db)
  }, read), 5)
  await dropped
})

test('a hold on a queue spares its producer, until it widens', async function (t) {
  const db = await openWithoutTimeouts(t)
  await db.batch(['job/1200', 'job/5500'].map(key => ({ type: 'put', key, value: '' })))
  for (const [reverse, near, far] of [[false, 'job/1299', 'job/3000'], [true, 'job/5500', 'job/4000']]) {
    const writes = []
    const passed = []
    let runs = 0
    await db.transact(async (transaction) => {
      await transaction.keys({ gt: 'job/', lt: 'job0', reverse }).next()
      await transaction.put('k', await transaction.get(`other ${++runs}`) ?? '')
      if (runs < 7) await db.put(`other ${runs}`, '')
      if (runs === 5) await db.put(far, '')
      if (runs === 7) {
        writes.push(db.put(far, '').then(() => passed.push(far)))
        await readSeveralTimes(db)
        t.same(passed, [])
      }
    })
    await Promise.all(writes)
    let held
    await starve(db, 'k', async () => {
      held = db.put(near, '').then(() => 'written')
      t.is(await Promise.race([held, readSeveralTimes(db)]), undefined, 'the margin is held')
    }, transaction => transaction.keys({ gt: 'job/', lt: 'job0', reverse }).next())
    await held
  }
})

test('a hold ends before the key of a waiting write expires', async function (t) {
  const db = await openWithoutTimeouts(t)
  const { setInterval } = globalThis
  const { now } = Date
  let check
  globalThis.setInterval = (callback) => { check = callback; return { unref () {} } }
  t.teardown(() => { globalThis.setInterval = setInterval; Date.now = now })
  for (const renew of [
    () => db.put('worker', ''),
    () => Promise.all([db.put('k', 'held'), db.batch([{ type: 'put', key: 'unread', value: '' }])]),
    () => db.transact(transaction => transaction.put('worker', ''))
  ]) {
    Date.now = now
    for (const key of ['worker', 'unread']) await db.put(key, '', { expireAfter: 3_600_000 })
    let renewed
    await starve(db, 'k', async () => {
      renewed = renew().then(() => 'renewed')
      await readSeveralTimes(db)
      check()
      t.is(await Promise.race([renewed, readSeveralTimes(db)]), undefined, 'it has long to live')
      Date.now = () => now() + 3_599_900
      check()
      t.is(await renewed, 'renewed')
    }, transaction => transaction.get('worker'))
  }
})

test('a renewal is checked at once, and waits for a share of the life that is left', async function (t) {
  const { setTimeout, setInterval } = globalThis
  const { now } = Date
  t.teardown(() => { Object.assign(globalThis, { setTimeout, setInterval }); Date.now = now })
  for (const [life, wait] of [[3000, 2500], [900, 675], [400, 300], [120, 70], [30, 0]]) {
    let time = 0
    let check
    let timer
    Date.now = () => time
    globalThis.setInterval = (callback) => { check = callback; return { unref () {} } }
    globalThis.setTimeout = (callback, delay) => { timer = { fire: callback, at: time + delay } }
    const gate = new WriteGate({ holdWrites: async () => {}, resumeWrites () {} })
    const range = rangeOfKey('', 'k')
    const hold = await gate.hold(new KeySet([range]), new KeySet([]), 10_000, gate.arrive())
    let endedAt
    hold.released.then(() => { endedAt = time })
    gate.admit(() => [[...range, async () => life]])
    for (; time <= life; time++) {
      if (time > 0 && time % 50 === 0) check()
      if (timer.at === time) timer.fire()
      await new Promise(resolve => process.nextTick(resolve))
    }
    t.is(endedAt, wait)
  }
})

test('a hold notices a key that gets its lifetime later, and a hold that waits behind its pause', async function (t) {
  const { setInterval } = globalThis
  t.teardown(() => { globalThis.setInterval = setInterval })
  const [held, lease] = [rangeOfKey('', 'k'), rangeOfKey('', 'lease')]
  for (const waitWith of [
    (gate, renewal) => gate.admit(() => [renewal]),
    (gate, renewal) => gate.hold(new KeySet([]), new KeySet([lease]), 10_000, gate.arrive(), [renewal])
  ]) {
    let check
    let isPaused = false
    let expires = Infinity
    globalThis.setInterval = (callback) => { check ??= callback; return { unref () {} } }
    const gate = new WriteGate({ holdWrites: async () => isPaused && new Promise(() => {}), resumeWrites () {} })
    const hold = await gate.hold(new KeySet([held]), new KeySet([]), 10_000, gate.arrive())
    const hasEnded = () => Promise.race([hold.released.then(() => true), new Promise(resolve => setImmediate(resolve, false))])
    gate.admit(() => [held])
    isPaused = true
    waitWith(gate, [...lease, async () => expires])
    check()
    t.is(await hasEnded(), false)
    expires = Date.now()
    check()
    t.is(await hasEnded(), true)
    hold.release()
  }
})

test('only a write that can renew its key ends a hold', async function (t) {
  const db = await openWithoutTimeouts(t)
  const { now } = Date
  t.teardown(() => { Date.now = now })
  for (const [types, renews] of [[['add', 'append', 'del'], false], [['del', 'add'], true]]) {
    Date.now = now
    await db.put('window', '1', { expireAfter: 3_600_000 })
    Date.now = () => now() + 3_600_000
    const operations = types.map(type => ({ type, key: 'window', value: type === 'add' ? 1 : '1' }))
    let written
    await starve(db, 'k', async () => {
      written = db.batch([{ type: 'del', key: 'k' }, ...operations]).then(() => true)
      t.is(await (renews ? written : Promise.race([written, readSeveralTimes(db).then(() => false)])), renews)
    })
    await written
  }
})

test('a held write keeps its place in the call order', async function (t) {
  const db = await openWithoutTimeouts(t)
  let seen
  await starve(db, 'k', async () => {
    db.put('k', 'held')
    seen = db.put('other', '').then(() => db.getSync('k'))
    await readSeveralTimes(db)
  })
  t.is(await seen, 'held')
})

test('a transact that waits delays neither other writes nor other holds', async function (t) {
  const db = await openWithoutTimeouts(t)
  let waiting
  const runs = await starve(db, 'k', async () => {
    waiting = db.transact(transaction => transaction.put('k', 'later'))
    await readSeveralTimes(db)
    t.is(await starve(db, 'other', () => db.put('third', '')), 5)
  })
  await waiting
  t.same([runs, await db.get('k')], [5, 'later'])
})

test('holds and writes are not compared with holds on other keys', async function (t) {
  await openWithoutTimeouts(t)
  let comparisons = 0
  class CountingKeySet extends KeySet {
    overlaps (ranges) {
      comparisons++
      return super.overlaps(ranges)
    }
  }
  const gate = new WriteGate({ async holdWrites () {}, resumeWrites () {} })
  for (const key of 'abc') {
    const keys = new CountingKeySet([rangeOfKey('', key)])
    await gate.hold(keys, keys, 1)
  }
  t.same([gate.stops([rangeOfKey('', 'd')]), comparisons], [false, 0])
  t.ok(gate.stops([rangeOfKey('', 'b')]) && gate.stops([ALL_KEYS]))
})

test('a body that reads another key in each attempt commits', async function (t) {
  const db = await openWithoutTimeouts(t)
  for (const [attempts, expected] of [[undefined, 9], [5, 5]]) {
    let runs = 0
    await db.transact(async (transaction) => {
      await transaction.put('k', await transaction.get(String(++runs)) ?? '')
      const written = db.put(String(runs), '')
      await (runs < expected ? written : readSeveralTimes(db))
    }, { attempts })
    t.is(runs, expected)
  }
})

test('a transact passes a held write only if it was called before it and has other keys', async function (t) {
  const db = await openWithoutTimeouts(t)
  let waiting
  const { promise: held, resolve: proceed } = Promise.withResolvers()
  const write = key => db.transact(transaction => held.then(() => transaction.put(key, 'transact')))
  const [passing, overlapping] = [write('a'), write('b')]
  await starve(db, 'k', async () => {
    waiting = [db.put('k', 'held'), db.put('b', 'put'), overlapping, write('c')]
    proceed()
    await passing
    await readSeveralTimes(db)
    t.same(await db.hasMany(['a', 'b', 'c']), [true, false, false])
  })
  await Promise.all(waiting)
  t.same(await db.getMany(['k', 'b', 'c']), ['held', 'transact', 'transact'])
})
