'use strict'
// Which writes are synced, and how many syncs concurrent ones take.

const test = require('tape')
const { ClassicLevel, Level } = require('..')
const { newDatabase, newPath, codeOf } = require('./helpers')

const NO_BACKGROUND_SYNC = { syncInterval: 0 }

async function syncsOf (db, work) {
  await db.open()
  const count = () => Number(/wal_syncs: (\d+)/.exec(db.getProperty('leveldb.stats'))[1])
  const before = count()
  await work()
  return count() - before
}

const WRITES = {
  put: (level, options) => level.put('k', '1', options),
  add: (level, options) => level.add('k', 1, options),
  increment: (level, options) => level.increment('k', 1, options),
  batch: (level, options) => level.batch([{ type: 'put', key: 'a', value: '' }, { type: 'del', key: 'b' }], options),
  'chained batch': (level, options) => level.batch().put('a', '').put('b', '').write(options),
  transact: (level, options) => level.db?.transact(transaction => transaction.keyspace(level).put('a', ''), options) ??
    level.transact(transaction => transaction.put('a', ''), options),
  async commit (level, options) {
    const transaction = await (level.db ?? level).transaction()
    const view = transaction.keyspace(level)
    await view.put('a', await view.get('k'))
    await transaction.commit(options)
  },
  del: (level, options) => level.del('k', options),
  'limited clear': (level, options) => level.clear({ gte: 'a', limit: 1, ...options }),
  clear: (level, options) => level.clear({ ...options })
}

test("a write has the database's durability, which is disk, unless it has the option sync", async function (t) {
  for (const [durability, usual] of [[undefined, 1], ['disk', 1], ['process', 0]]) {
    const db = newDatabase(t, { ...NO_BACKGROUND_SYNC, durability })
    for (const level of [db, db.sublevel('s'), await db.keyspace('k')]) {
      for (const [options, expected] of [[undefined, usual], [{ sync: null }, usual], [{ sync: true }, 1], [{ sync: false }, 0]]) {
        for (const [name, write] of Object.entries(WRITES)) {
          t.is(await syncsOf(db, () => write(level, options)), expected, `${name}, ${durability}, ${options?.sync}`)
        }
      }
    }
  }
})

test('Level and ClassicLevel sync by default', async function (t) {
  for (const Class of [Level, ClassicLevel]) {
    const db = new Class(newPath(), NO_BACKGROUND_SYNC)
    t.is(await syncsOf(db, () => db.put('k', '')), 1)
    await db.close()
  }
})

test('a write without a sync takes none from its batch, its transaction or its neighbours', async function (t) {
  const db = newDatabase(t, NO_BACKGROUND_SYNC)
  const [off, on] = [{ sync: false }, { sync: true }]
  for (const write of [
    () => db.batch().put('a', '', off).put('b', '').write(),
    () => db.batch([{ type: 'put', key: 'a', value: '', ...on }], off),
    () => db.transact(transaction => transaction.put('a', '', off)),
    () => db.transact(transaction => transaction.put('a', '', on), off),
    () => Promise.all([db.put('a', ''), db.put('b', '', off)]),
    () => Promise.all([db.put('a', '', off), db.put('b', '', off), db.put('c', ''), db.put('d', '', off)])
  ]) t.is(await syncsOf(db, write), 1, String(write))
})

test('64 concurrent writers take one sync a round', async function (t) {
  const db = newDatabase(t, NO_BACKGROUND_SYNC)
  const rounds = 10
  for (const write of [key => db.put(key, '1'), key => db.add(key, 1), key => db.increment(key), () => db.increment('shared')]) {
    const writer = async (_, i) => {
      for (let round = 0; round < rounds; round++) await write(String(i))
    }
    t.is(await syncsOf(db, () => Promise.all(Array.from({ length: 64 }, writer))), rounds, String(write))
  }
})

test('a database without a log takes writes that ask for no sync', async function (t) {
  for (const [options, refusal] of [[{ wal: false }, 'FIRN_INVALID_ARGUMENT'], [{ inMemory: true }, undefined]]) {
    const db = newDatabase(t, options)
    for (const write of Object.values(WRITES)) await write(db)
    const writes = [db.put('a', ''), db.put('b', '', { sync: true }), db.put('c', '', { sync: false }), db.put('d', '')]
    t.same(await Promise.all(writes.map(codeOf)), [undefined, refusal, undefined, undefined])
  }
})
