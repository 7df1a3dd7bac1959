'use strict'

const { randomBytes } = require('crypto')
const { existsSync } = require('fs')
const test = require('tape')
const { FirnLevel, Resources, tupleEncoding, tupleRange } = require('..')
const { testFeatures } = require('./features')
const { newPath, newDatabase, failure, codeOf, contents } = require('./helpers')

testFeatures(async (t, options) => newDatabase(t, { strict: true, ...options }))

test('listeners see a merge as such, and no write bypasses a hook', async function (t) {
  const db = newDatabase(t)
  const events = []
  db.on('write', ([{ type, key, value }]) => events.push([type, key, value]))
  await db.sublevel('a').add('n', 1)
  await db.batch().append('s', 'x').write()
  t.same(events, [['add', '!a!n', 1n], ['append', 's', 'x']])
  db.hooks.prewrite.add(() => {})
  for (const call of [() => db.sublevel('a').add('n', 1), () => db.batch().append('s', ''), () => db.bulkLoad([])]) {
    t.is(await codeOf(call), 'LEVEL_NOT_SUPPORTED')
  }
})

test('a bulk load writes all of its entries or none', async function (t) {
  const db = newDatabase(t)
  const entries = [['a', 'x'.repeat(1 << 20), undefined], ['b', '', new Date(Date.now() + 3_600_000)]]
  async function * followedBy (last) {
    yield * entries
    yield await last()
  }
  for (const last of [() => ['a', 'unsorted'], () => ['c'], () => ['c', '', 1], () => { throw new Error('of the source') },
    () => db.close().then(() => db.open()).then(() => ['c', ''])]) {
    t.ok((await failure(db.bulkLoad(followedBy(last)))).message, String(last))
    t.same(await contents(db), {})
  }
  await Promise.all([db.put('a', 'slow'.repeat(1 << 20), { sync: true }), db.put('b', 'earlier'), db.bulkLoad(entries)])
  const copy = await db.keyspace('copy')
  await copy.bulkLoad(db.iterator({ expiry: true }))
  t.same(await copy.transact(transaction => transaction.iterator({ expiry: true }).all()), entries)
})

test('databases share resources', async function (t) {
  const resources = new Resources({ memoryBudgetBytes: 1 << 26, backgroundThreads: 2 })
  await Promise.all([1, 2].map(() => newDatabase(t, { resources, strict: true }).put('k', '')))
  const tooMany = new Resources({ memoryBudgetBytes: 1 << 26, backgroundThreads: 5000 })
  t.match((await failure(newDatabase(t, { resources: tooMany }).open())).cause.message, /background_threads/)
  t.throws(() => new Resources({}), /memoryBudgetBytes/)
})

test("a rotation adds or replaces an archive's key", async function (t) {
  const [archive, archiveKey, newArchiveKey] = [newPath(), randomBytes(32), randomBytes(32)]
  await newDatabase(t, { archive, archiveKey }).syncArchive()
  const rotate = options => FirnLevel.rotateArchiveKey(archive, { archiveKey, newArchiveKey, ...options })
  t.match((await failure(rotate({ keep_old_key: true }))).message, /use 'keepOldKey'/)
  for (const [keepOldKey, code] of [[true, undefined], [false, 'FIRN_INVALID_ARGUMENT']]) {
    await rotate({ keepOldKey })
    await FirnLevel.listArchive(archive, { archiveKey: newArchiveKey })
    t.is(await codeOf(FirnLevel.listArchive(archive, { archiveKey })), code)
  }
})

test('copies of a database that has a key warn of plaintext, or are refused', async function (t) {
  const db = newDatabase(t, { archive: newPath(), archiveKey: randomBytes(32) })
  const warned = new Promise(resolve => process.once('warning', resolve))
  await db.checkpoint(newPath())
  t.is((await warned).code, 'FIRN_PLAINTEXT_COPY')
  t.is(await codeOf(db.backup(newPath())), 'FIRN_INVALID_ARGUMENT')
})

test('malformed tuples are refused', async function (t) {
  for (const parts of ['a', [undefined], [[]], [2n ** 64n], ['\ud800']]) t.throws(() => tupleEncoding.encode(parts), /tuple/)
  for (const key of ['0261', '1601', '21', '61', '02fe00']) t.throws(() => tupleEncoding.decode(Buffer.from(key, 'hex')), /tuple/)
})

test('a strict database makes no plaintext copy of data that has a key', async function (t) {
  const db = newDatabase(t, { archive: newPath(), archiveKey: randomBytes(32), strict: true })
  for (const [method, path] of [['checkpoint', newPath()], ['backup', newPath()]]) {
    t.match((await failure(db[method](path))).message, /not encrypted/)
    t.notOk(existsSync(path))
  }
})

test('a whole number in a tuple key needs a choice', async function (t) {
  const { integers, doubles } = tupleEncoding
  const db = newDatabase(t, { keyEncoding: tupleEncoding })
  await db.put(['DE', 7n], 'integer')
  for (const call of [() => db.put(['DE', 7], ''), () => db.get(['DE', -0]), () => db.keys(tupleRange(['DE', 7])).all()]) {
    t.match((await failure(call)).message, /bigint.*integers.*doubles.*tupleRange/)
  }
  t.same(await db.iterator(tupleRange(['DE', 7], integers)).all(), [[['DE', 7], 'integer']])
  for (const number of [1.5, 2 ** 53, NaN]) t.throws(() => integers.encode([number]), /safe integer/)
  await db.put(['DE', 7], 'double', { keyEncoding: doubles })
  t.is(doubles.encode([7]).toString('hex'), '21c01c000000000000')
  t.match((await failure(db.keys({ keyEncoding: integers }).all())).cause.message, /has a double/)
  const keys = await db.keys().all()
  t.same([keys, await db.getMany(keys)], [[['DE', 7n], ['DE', 7]], ['integer', 'double']])
  t.same(await db.values(tupleRange(keys[1])).all(), ['double'])
  keys[1][1] = 8
  t.throws(() => tupleEncoding.encode(keys[1]), /whole number/)
})

test('a decoded tuple key is encoded to the same bytes', async function (t) {
  const integers = ['14', '1507', '13f8', '1b1fffffffffffff', '1b20000000000001', '1cffffffffffffffff']
  const doubles = ['21c01c000000000000', '21bff8000000000000', '217fffffffffffffff', '210007ffffffffffff', '21fff8000000000001']
  for (const encoding of [tupleEncoding, tupleEncoding.doubles, tupleEncoding.integers]) {
    const key = [...integers, ...encoding === tupleEncoding.integers ? [] : doubles].join('')
    t.is(encoding.encode(encoding.decode(Buffer.from(key, 'hex'))).toString('hex'), key, encoding.name)
  }
})

test('synced commits of transact run side by side, between the writes around them', async function (t) {
  const db = newDatabase(t, { valueEncoding: 'json' })
  db.put('0', 10)
  await Promise.all(Array.from({ length: 12 }, (_, i) => db.transact(async (transaction) => {
    await transaction.put(i % 4, (await transaction.get(i % 4) ?? 0) + 1)
  }, { sync: true })))
  t.same(await db.values().all(), [13, 3, 3, 3])
})
