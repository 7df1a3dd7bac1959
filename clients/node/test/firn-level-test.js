'use strict'
// Behavior that abstract-level's suite does not cover.

const crypto = require('crypto')
const fs = require('fs')
const os = require('os')
const path = require('path')
const test = require('tape')
const { FirnLevel } = require('..')

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'firn-level-'))
test.onFinish(() => fs.rmSync(folder, { recursive: true }))

test('unawaited writes are applied in call order', async function (t) {
  const db = new FirnLevel(path.join(folder, 'order'))
  const writes = []
  for (let i = 0; i < 3000; i++) writes.push(i % 3 === 2 ? db.del('key') : db.put('key', String(i)))
  writes.push(db.put('key', 'last'))
  await Promise.all(writes)
  t.is(await db.get('key'), 'last')
  await db.close()
})

test('close waits for pending operations and persists writes', async function (t) {
  const location = path.join(folder, 'closing')
  const db = new FirnLevel(location, { valueEncoding: 'buffer' })
  await db.put('a', Buffer.alloc(1000, 1))
  const reads = Promise.all([...Array(500)].map(() => db.get('a')))
  const write = db.put('b', Buffer.from([0, 255]), { sync: true })
  await db.close()
  t.ok((await reads).every((value) => value.length === 1000))
  await write
  const again = new FirnLevel(location, { valueEncoding: 'buffer' })
  t.same(await again.get('b'), Buffer.from([0, 255]))
  t.ok(await again.approximateSize('a', 'c') > 0)
  await again.compactRange('a', 'c')
  t.ok(again.getProperty('leveldb.stats').length > 0)
  await again.close()
  await FirnLevel.destroy(location)
  t.notOk(fs.existsSync(location))
})

test('the scrub names a damaged table', async function (t) {
  const db = new FirnLevel(path.join(folder, 'scrub'))
  await db.put('a', '1')
  await db.compactRange('a', 'b')
  t.same(db.scrubStatus(), { passes: 0, bytesRead: 0 })
  const tables = fs.readdirSync(db.location).filter((name) => name.endsWith('.sst'))
  for (const name of tables) fs.writeFileSync(path.join(db.location, name), 'damage', { flag: 'r+' })
  t.throws(() => db.setScrub({ bytesPerSecond: -1 }), TypeError)
  db.setScrub({ bytesPerSecond: 2 ** 30, pause: 60000 })
  while (db.scrubStatus().passes === 0) await new Promise(setImmediate)
  t.ok(tables.some((name) => db.scrubStatus().damage.includes(name)))
  await db.close()
})

test('an add to a damaged value fails none of its neighbours', async function (t) {
  const db = new FirnLevel(path.join(folder, 'damaged-add'))
  await db.put('n', '1')
  await db.compactRange('a', 'z')
  await db.close()
  const tables = fs.readdirSync(db.location).filter((name) => name.endsWith('.sst'))
  for (const name of tables) fs.writeFileSync(path.join(db.location, name), 'damage', { flag: 'r+' })
  await db.open()
  const outcomes = await Promise.allSettled([db.put('a', '1'), db.add('n', 1), db.increment('z')])
  t.same(outcomes.map(({ reason, value }) => reason?.code ?? value), [undefined, 'LEVEL_CORRUPTION', 1])
  await db.close()
})

test('destroying a missing database succeeds', async function (t) {
  const location = path.join(folder, 'missing')
  t.is(await FirnLevel.destroy(location), undefined)
  t.notOk(fs.existsSync(location))
})

test('native handles throw once closed', async function (t) {
  const { Database } = require(`../prebuilds/${process.platform}-${process.arch}/firn.node`)
  const db = new Database()
  const closed = { code: 'LEVEL_DATABASE_NOT_OPEN' }
  const uses = [() => db.describe(), () => db.begin(), () => db.keyspaces(), () => db.openKeyspace('a', {}), () => db.verify()]
  for (const use of uses) t.throws(use, closed)

  const keys = await db.open(path.join(folder, 'behind'), { createIfMissing: true })
  uses.push(() => keys.get('a'), () => keys.getSync('a'), () => keys.getMany(['a']), () => keys.put('a', '1'),
    () => keys.write([]), () => keys.estimate('a', 'b'), () => keys.scan({}), () => keys.snapshot())
  const snapshot = keys.snapshot()
  const scan = keys.scan({}, snapshot)
  snapshot.close()
  t.throws(() => keys.getSync('a', snapshot), { code: 'LEVEL_SNAPSHOT_NOT_OPEN' })
  t.throws(() => keys.scan({}, snapshot).next(1), { code: 'LEVEL_ITERATOR_NOT_OPEN' })
  t.same(await scan.next(1), [])
  scan.close()
  t.throws(() => scan.next(1), { code: 'LEVEL_ITERATOR_NOT_OPEN' })
  const transaction = db.begin()
  await Promise.all([transaction.commit(), transaction.discard()])
  for (const use of [() => transaction.getMany(keys, ['a']), () => transaction.clear(keys, {}), () => transaction.commit()]) {
    t.throws(use, { code: 'FIRN_TRANSACTION_NOT_OPEN' })
  }
  await Promise.all([keys.close(), keys.close(), db.close(), db.close()])
  for (const use of uses) t.throws(use, closed)
})

test('a second open fails with LEVEL_LOCKED', async function (t) {
  const location = path.join(folder, 'locked')
  const db = new FirnLevel(location)
  await db.open()
  try {
    await new FirnLevel(location).open()
    t.fail('should not open')
  } catch (error) {
    t.is(error.code, 'LEVEL_DATABASE_NOT_OPEN')
    t.is(error.cause.code, 'LEVEL_LOCKED')
  }
  await db.close()
})

test('an open database does not keep the process alive', async function (t) {
  const program = `const { FirnLevel } = require(${JSON.stringify(path.join(__dirname, '..'))})
    const db = new FirnLevel(${JSON.stringify(path.join(folder, 'left'))})
    db.put('a', '1').then(() => console.log(db.getSync('a')))`
  const said = require('child_process').execFileSync(process.execPath, ['-e', program])
  t.is(String(said), '1\n')
})

test('backgroundThreads takes an integer from 0 to 1,024', async function (t) {
  const open = (backgroundThreads) => {
    const db = new FirnLevel(path.join(folder, 'threads'), { backgroundThreads })
    return db.open().then(() => db.close(), (error) => error.cause)
  }
  for (const valid of [0, 1, 1024]) t.is(await open(valid), undefined)
  for (const invalid of [1025, -1, 1.5, NaN, 2 ** 32]) {
    const error = await open(invalid)
    t.is(error.code, 'FIRN_INVALID_ARGUMENT')
    t.match(error.message, new RegExp(`is ${invalid}, must be .*0 to 1024`))
  }
})

test('keys, has and a limited clear read no values', async function (t) {
  const db = new FirnLevel(path.join(folder, 'keys'), { valueEncoding: 'buffer' })
  const keys = ['a', 'b', 'c', 'd']
  const size = 100000
  for (const key of keys) await db.put(key, crypto.randomBytes(size))
  await db.compactRange('a', 'z')
  const bytesRead = () => Number(/table_bytes_read: (\d+)/.exec(db.getProperty('leveldb.stats'))[1])
  const before = bytesRead()
  t.same(await db.keys().all(), keys)
  t.same(await db.iterator({ values: false, limit: 1 }).all(), [['a', undefined]])
  t.ok(await db.has('b'))
  t.same(await db.hasMany(['c', 'e']), [true, false])
  await db.clear({ limit: 2 })
  t.ok(bytesRead() - before < size / 4)
  t.is((await db.values().all()).length, 2)
  t.ok(bytesRead() - before >= 2 * size)
  await db.close()
})
