'use strict'
// A call uses its arguments as they were when it was made, and can be retried with them.

const test = require('tape')
const { FirnLevel } = require('..')
const { newPath, newDatabase, codeOf, contents } = require('./helpers')

const BINARY = { keyEncoding: 'buffer', valueEncoding: 'buffer' }
const TEXT = { keyEncoding: 'utf8', valueEncoding: 'utf8' }

// Calls `use` with one buffer that holds each letter in turn, and overwrites the buffer afterwards.
function withEach (letters, use) {
  const buffer = Buffer.alloc(1)
  const results = Array.from(letters, letter => use(buffer.fill(letter)))
  buffer.fill('z')
  return Promise.all(results)
}

const entries = async level => (await level.iterator(TEXT).all()).join(' ')
const opened = level => level.open().then(() => level)

// Each calls `use` with a level of the database.
const LEVELS = {
  database: (db, use) => use(db),
  sublevel: (db, use) => use(db.sublevel('s', BINARY)),
  'open sublevel': async (db, use) => use(await opened(db.sublevel('s', BINARY))),
  keyspace: async (db, use) => use(await db.keyspace('k', BINARY)),
  async 'opening database' (db, use) {
    await db.close()
    db.open()
    return use(db)
  }
}

const putAndDelete = target => Promise.all([withEach('abc', key => target.put(key, key)), withEach('b', key => target.del(key))])

// Each puts a, b and c, and deletes b.
const WRITES = {
  single: putAndDelete,
  'array batch' (level) {
    const operations = [{}]
    const write = type => (key) => {
      Object.assign(operations[0], { type, key, value: key })
      return level.batch(operations)
    }
    return Promise.all([withEach('abc', write('put')), withEach('b', write('del'))])
  },
  async 'chained batch' (level) {
    const batch = (await opened(level)).batch()
    await putAndDelete(batch)
    return batch.write()
  },
  transaction: (level, db) => db.transact(transaction => putAndDelete(transaction.keyspace(level)))
}

for (const [name, withLevel] of Object.entries(LEVELS)) {
  for (const [way, write] of Object.entries(WRITES)) {
    test(`writes, events and hooks do not see a reused buffer: ${name}, ${way}`, async function (t) {
      for (const observer of ['none', 'listener', 'hook']) {
        const db = await opened(newDatabase(t, { ...BINARY, inMemory: true }))
        await withLevel(db, async (level) => {
          const events = []
          const index = observer === 'hook' && db.sublevel('index', BINARY)
          if (observer === 'listener') level.on('write', operations => events.push(...operations))
          if (index) level.hooks.prewrite.add(({ type, key, value }, batch) => batch.add({ type, key, value, sublevel: index }))
          await write(level, db)
          if (index) {
            t.is(await entries(index), 'a,a c,c')
            await index.clear()
          }
          t.is(await entries(level), 'a,a c,c')
          if (observer === 'listener') t.same(events.map(({ key, encodedValue = '' }) => key + encodedValue), ['aa', 'bb', 'cc', 'b'])
        })
        await db.close()
      }
    })
  }

  test(`reads, bounds and seeks do not see a reused buffer: ${name}`, async function (t) {
    const db = await opened(newDatabase(t, BINARY))
    await withLevel(db, putAndDelete)
    const seek = (iterator, key) => {
      iterator.seek(key)
      return iterator.all()
    }
    const results = await withLevel(db, level => withEach('c', key => Promise.all([
      level.get(key), level.getMany([key]), level.has(key), level.hasMany([key]), level.iterator({ gte: key }).all(),
      level.keys({ lt: key }).all(), seek(level.values(), key)
    ])))
    t.is(results[0].join(' '), 'c c true true c,c a c')
    await withLevel(db, async (level) => {
      const bounds = []
      level.on('clear', ({ lte }) => bounds.push(String(lte)))
      await withEach('a', lte => level.clear({ lte }))
      t.same([await entries(level), bounds], ['c,c', ['a']])
    })
  })
}

test('a chained batch copies views, and the buffer of an encoding', async function (t) {
  const scratch = Buffer.alloc(1)
  const keyEncoding = { name: 'letter', format: 'buffer', encode: letter => scratch.fill(letter), decode: String }
  const db = await opened(newDatabase(t, { keyEncoding, valueEncoding: 'view' }).on('write', () => {}))
  const batch = db.batch()
  await withEach('ab', bytes => batch.put(String(bytes), new DataView(bytes.buffer)))
  await batch.write()
  t.is(await entries(db), 'a,a b,b')
})

test('a deferred write gives its encoding the value itself, and keeps its options', async function (t) {
  const db = newDatabase(t)
  const row = Object.defineProperty({ password: 'secret', history: null }, 'toJSON', { value: () => 'public' })
  for (let i = 0; i < 20_000; i++) row.history = { previous: row.history }
  const options = { valueEncoding: 'json' }
  const writes = [db.put('a', row, options), db.batch([{ type: 'put', key: 'b', value: row }], options)]
  row.password = options.valueEncoding = 'changed'
  await Promise.all(writes)
  t.same(await db.values().all(), ['"public"', '"public"'])
})

test('a deferred call that throws does not affect the others', async function (t) {
  const db = newDatabase(t)
  const calls = [db.del('a'), db.put('b', ''), db.open()]
  db.del = () => { throw Object.assign(new Error(), { code: 'PLUGIN' }) }
  t.same([await Promise.all(calls.map(codeOf)), await contents(db)], [['PLUGIN', undefined, undefined], { b: '' }])
})

test('a deferred estimate keeps its range, and a keyspace its options', async function (t) {
  const db = newDatabase(t, BINARY)
  await db.put('b', 'value')
  await db.compactRange('a', 'z')
  const [size] = await LEVELS['opening database'](db, () => withEach('a', start => db.approximateSize(start, 'y')))
  t.ok(size > 0)
  const options = {}
  const keyspaces = await Promise.all(['json', 'hex'].map(valueEncoding => db.keyspace('k', Object.assign(options, { valueEncoding }))))
  t.same(keyspaces.map(keyspace => keyspace.valueEncoding().name), ['json', 'hex'])
})

test("the caller may wipe the archive's key before the database is open", async function (t) {
  for (const toConstructor of [true, false]) {
    const options = { archive: newPath(), archiveKey: Buffer.alloc(32, 'k') }
    const db = newDatabase(t, toConstructor ? options : {})
    if (!toConstructor) db.open(options)
    options.archiveKey.fill(0)
    await db.put('k', 'v')
    await db.close()
    t.is(await codeOf(FirnLevel.listArchive(options.archive, { archiveKey: Buffer.alloc(32, 'k') })), undefined)
  }
})

test('a retry of a failed write either writes or fails', async function (t) {
  const db = newDatabase(t)
  const keyspace = await db.keyspace('k')
  const sublevel = await opened(keyspace.sublevel('s'))
  const operations = [{ type: 'put', key: 'array', value: '', sublevel }]
  const batch = db.batch().put('chained', '', { sublevel })
  const transaction = await db.transaction()
  await transaction.keyspace(sublevel).put('transaction', '')
  const attempt = () => Promise.all([db.batch(operations), batch.write(), transaction.commit()].map(codeOf))
  await db.dropKeyspace('k')
  t.same(await attempt(), Array(3).fill('FIRN_NOT_FOUND'))
  await keyspace.close()
  await keyspace.open()
  t.same(await attempt(), [undefined, 'LEVEL_BATCH_NOT_OPEN', 'FIRN_TRANSACTION_NOT_OPEN'])
  t.same(await contents(keyspace), { '!s!array': '' })
})
