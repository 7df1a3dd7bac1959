'use strict'
// The tests that run both in a directory and on a cluster. `open` resolves to an empty database.

const test = require('tape')
const { tupleEncoding, tupleRange } = require('..')
const { codeOf, contents } = require('./helpers')

const HOUR = { expireAfter: 3_600_000 }

function testFeatures (open) {
  test('combined writes keep their order, and a bad one fails alone', async function (t) {
    const db = await open(t)
    const [dropped, kept] = [await db.keyspace('dropped'), await db.keyspace('kept')]
    await db.dropKeyspace('dropped')
    const key = 'k'.repeat(70_000)
    for (const [bad, code] of [[() => dropped.put('k', ''), 'FIRN_NOT_FOUND'], [() => db.put(key, ''), 'FIRN_INVALID_ARGUMENT'],
      [() => db.batch([{ type: 'put', key: 'half', value: '' }, { type: 'del', key }]), 'FIRN_INVALID_ARGUMENT']]) {
      const writes = [db.put('gone', ''), db.clear(), db.append('log', 'a'), bad(), db.append('log', 'b', { sync: true }),
        kept.put('k', 'v'), db.append('log', 'c')]
      t.same((await Promise.all(writes.map(codeOf))).join(), `,,,${code},,,`)
      t.same([await contents(db), await contents(kept)], [{ log: 'abc' }, { k: 'v' }])
    }
  })

  test('reads that are in progress when their transaction ends still succeed, and see no later write', async function (t) {
    const db = await open(t)
    const keys = Array.from({ length: 3000 }, (_, i) => String(10_000 + i))
    await Promise.all(keys.map(key => db.put(key, 'old')))
    for (const end of ['discard', 'commit']) {
      const transaction = await db.transaction()
      const reads = [transaction.keys().all(), ...keys.slice(0, 300).map(key => transaction.get(key))]
      const [[scanned, ...values]] = await Promise.all([Promise.all(reads), transaction.clear(), transaction[end]()])
      t.same([scanned.length, [...new Set(values)], await db.has(keys[0])], [keys.length, ['old'], end === 'discard'])
    }
  })

  test('add and append work on every level, in batches and in transactions', async function (t) {
    const db = await open(t)
    for (const level of [await db.keyspace('a', { valueEncoding: 'json' }), db.sublevel('a'), db]) {
      const bytes = Buffer.from('a')
      await Promise.all([level.add('n', 2n ** 60n), level.append('s', bytes, HOUR), bytes.fill(0)])
      await db.batch([{ type: 'add', key: 'n', value: -(2n ** 60n), sublevel: level }, { type: 'append', key: 's', value: 'b', sublevel: level }])
      await level.batch().add('n', 2).append('s', 'c').add('t', 1, HOUR).write()
      await db.transact(async (transaction) => {
        const view = transaction.keyspace(level)
        await view.add('n', 3)
        await view.append('s', String(await view.get('n')))
      })
      const entries = await level.iterator({ gt: 'a', valueEncoding: 'utf8', expiry: true }).all()
      t.same(entries.map(([key, value, expires]) => [key, value, expires > new Date()]), [['n', '5', false], ['s', 'abc5', true], ['t', '1', true]])
    }
    for (const delta of [1.5, '1', 2 ** 53, 2n ** 63n]) t.is(await codeOf(db.add('n', delta)), 'FIRN_INVALID_ARGUMENT')
  })

  test("changes continue from a snapshot's sequence, and mark the ends of batches", async function (t) {
    const db = await open(t, { changeRetention: HOUR.expireAfter })
    const users = await db.keyspace('users')
    await db.put('before', '')
    const snapshot = db.snapshot()
    await db.batch().put('a', '1', HOUR).del('b', { sublevel: users }).add('n', -1).append('s', 'x').write()
    await users.clear({ gte: 'c' })
    const changes = await Array.fromAsync(db.changesSince(await snapshot.sequence(), { keyEncoding: 'utf8', valueEncoding: 'json' }))
    const [, , expires] = await db.iterator({ expiry: true }).next()
    t.same(changes.map(({ sequence, ...rest }) => rest), [
      { type: 'put', keyspace: undefined, key: 'a', value: 1, expires, endsBatch: false },
      { type: 'del', keyspace: 'users', key: 'b', endsBatch: false },
      { type: 'add', keyspace: undefined, key: 'n', value: -1n, endsBatch: false },
      { type: 'append', keyspace: undefined, key: 's', value: Buffer.from('x'), endsBatch: true },
      { type: 'clear', keyspace: 'users', gte: Buffer.from('c'), lt: undefined, endsBatch: true }
    ])
    const { sequence } = changes.at(-1)
    await Promise.all(Array.from({ length: 1100 }, (_, i) => db.put(String(i), '', { sync: true })))
    const later = await Array.fromAsync(db.changesSince(sequence))
    t.is(later.length, 1100)
    t.ok(later.filter(change => change.endsBatch).length < 50, 'concurrent writes share syncs')
    const abandoned = db.changesSince(sequence)
    await abandoned.next()
    await db.close()
    await db.open()
    t.is(await codeOf(Array.fromAsync(abandoned)), 'LEVEL_DATABASE_NOT_OPEN')
  })

  test('tuple keys sort by their parts', async function (t) {
    const level = (await open(t)).sublevel('a', { keyEncoding: tupleEncoding.doubles })
    const parts = [null, Buffer.from([0, 0xff]), '', '\0', 'é', -(2n ** 63n), -256n, 0n, 2n ** 64n - 1n, -Infinity, -0, 1.5, 2, false, true]
    const keys = [['k'], ...parts.map(part => ['k', part])]
    await level.batch([['j'], ['k\0'], ...keys].map(key => ({ type: 'put', key, value: '' })))
    t.same(await level.keys(tupleRange(['k'])).all(), keys)
  })
}

module.exports = { testFeatures }
