'use strict'
// The tests that run both in a directory and on a cluster. `open` resolves to an empty database.

const test = require('tape')
const { tupleEncoding, tupleRange } = require('..')
const { codeOf, contents, failure } = require('./helpers')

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

  test('increment returns each sum in the order of the calls, on every level', async function (t) {
    const db = await open(t)
    for (const level of [await db.keyspace('a', { valueEncoding: 'json' }), db.sublevel('a'), db]) {
      const events = []
      level.on('write', operations => events.push(...operations))
      const sums = [level.increment('n'), level.increment('n', -3), level.add('n', 10), level.increment('m', 1n, HOUR), level.increment('n')]
      t.same(await Promise.all(sums), [1, -2, undefined, 1n, 9])
      t.same(events.map(({ type, value }) => type + value).sort(), ['add-3', 'add1', 'add1', 'add1', 'add10'])
      t.same(events.flatMap(Object.getOwnPropertySymbols), [])
      t.ok((await level.iterator({ gte: 'm', expiry: true }).next())[2] > new Date())
      t.is(await level.increment('n', Number.MAX_SAFE_INTEGER), 2n ** 53n + 8n)
      t.is(await level.increment('n', -9), Number.MAX_SAFE_INTEGER)
    }
    for (const delta of [1.5, '1', null, HOUR, 2 ** 53]) t.match((await failure(db.increment('n', delta))).message, /^increment\(\) takes/)
  })

  test('a refused add fails alone among concurrent writes, and changes nothing', async function (t) {
    const db = await open(t)
    const stored = { full: String(2n ** 63n - 1n), price: '9.90' }
    await Promise.all(Object.entries(stored).map(([key, value]) => db.put(key, value)))
    const refused = key => [() => db.add(key, 1), () => db.increment(key), () => db.batch().put('half', '').add(key, 1).write(),
      () => db.transact(transaction => Promise.all([transaction.put('half', ''), transaction.add(key, 1)]))]
    for (const bad of Object.keys(stored).flatMap(refused)) {
      const writes = [db.put('n', ' +1\n'), db.add('n', 1), bad(), db.increment('n'), db.add('n', 1)]
      t.same((await Promise.all(writes.map(codeOf))).join(), ',,FIRN_INVALID_ARGUMENT,,')
      t.same(await contents(db), { ...stored, n: '4' })
    }
  })

  test('Infinity makes a key permanent in a keyspace that has a lifetime', async function (t) {
    const db = await open(t)
    const sessions = await db.keyspace('sessions', HOUR)
    const never = { expireAfter: Infinity }
    for (const write of [() => sessions.put('a', '', never), () => sessions.add('b', 1, never), () => sessions.increment('c', 1, never),
      () => sessions.append('d', '', never), () => sessions.batch().put('e', '', never).add('f', 1, never).put('mortal', '').write()]) await write()
    await sessions.transact(transaction => transaction.put('g', '', never))
    await sessions.transact(async transaction => transaction.put('h', await transaction.get('g'), never))
    await (await db.keyspace('sessions', never)).put('i', '')
    const entries = await sessions.iterator({ expiry: true }).all()
    t.same(entries.map(([key, , expires]) => expires ? `(${key})` : key).join(''), 'abcdefghi(mortal)')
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

  // Issue 150: both directions replaced what they could not convert by U+FFFD.
  test('a key, value or bound that its encoding would change is refused', async function (t) {
    const db = await open(t)
    const half = 'a\ud83d'
    for (const level of [db, db.sublevel('s'), await db.keyspace('k')]) {
      const inputs = [[half], [half, 'buffer'], [half, 'view'], ['zz', 'hex'], ['abc', 'hex'],
        [{ a: 1 }], [[{ a: 1 }]], [new ArrayBuffer(1), 'buffer'], [{ a: 1 }, 'view'], [{ a: 1 }, 'hex'],
        ...['a*', 'QUJDR', 'QR', 'QQ==\nQg=='].map(text => [text, 'base64']), [1, { format: 'utf8', encode: () => half, decode: Number }]]
      for (const [bad, encoding] of inputs) {
        const [asKey, asValue] = encoding ? [{ keyEncoding: encoding }, { valueEncoding: encoding }] : []
        const calls = [
          ...['get', 'getSync', 'has', 'del'].map(method => () => level[method](bad, asKey)),
          ...['getMany', 'hasMany'].map(method => () => level[method]([bad], asKey)),
          ...[['put', bad, '', asKey], ['put', 'k', bad, asValue]].flatMap(([type, key, value, options]) => [
            () => level.put(key, value, options),
            () => level.batch([{ type, key: 'first', value: '' }, { type, key, value, ...options }]),
            () => level.batch().put(key, value, options).write(),
            () => db.transact(transaction => transaction.keyspace(level).put(key, value, options))
          ]),
          () => level.keys({ gte: bad, ...asKey }),
          () => level.keys(asKey).seek(bad),
          () => level.clear({ lt: bad, ...asKey }),
          () => level.changesSince(0, { prefix: bad, ...asKey }),
          () => level.append('k', half)
        ]
        for (const call of calls) t.is(await codeOf(call), 'FIRN_INVALID_ARGUMENT', `${call} with ${encoding}`)
      }
      t.same(await contents(level), {})
    }
    t.match((await failure(db.put(half, ''))).message, /The key or value 'a\\ud83d' has a lone surrogate.*'buffer'/)
    const texts = { 'a\ufffd': '\ufffd', 'a\u{1f600}': 'é'.repeat(99) }
    for (const [key, value] of Object.entries(texts)) await db.put(key, value)
    t.same(await contents(db), texts)
    t.same(await db.keys({ gt: 'a\xff', lt: 'a\uffff' }).all(), ['a\ufffd'])
    await db.put('mark', new Uint8Array(Buffer.from('\ufeffa')))
    for (const text of ['+/8=', '-_8', '+/\r\n8=\n']) {
      await db.put('base64', text, { valueEncoding: 'base64' })
      t.is(await db.get('base64', { valueEncoding: 'hex' }), 'fbff')
    }
    await db.put('hex', new Uint8Array([0xfb, 0xff]), { valueEncoding: 'hex' })
    t.is(await db.get('hex', { valueEncoding: 'hex' }), 'fbff')
    await db.put('json', half, { valueEncoding: 'json' })
    t.same([await db.get('mark'), await db.get('json', { valueEncoding: 'json' })], ['\ufeffa', half])
  })

  test("bytes that are not UTF-8 pass through 'utf8' unchanged, and 'json' refuses to read them", async function (t) {
    const db = await open(t, { changeRetention: HOUR.expireAfter })
    await db.open()
    const snapshot = db.snapshot()
    const sequence = await snapshot.sequence()
    await snapshot.close()
    const json = { valueEncoding: 'json' }
    const refuses = async (call, message) => {
      const error = await failure(call)
      t.match(`${error.code} ${error.cause?.message}`, message, String(call))
    }
    for (const level of [db.sublevel('s'), await db.keyspace('k')]) {
      const inTransaction = read => db.transact(transaction => read(transaction.keyspace(level)))
      const reads = [
        options => level.get('bin', options),
        options => level.getSync('bin', options),
        async options => (await level.getMany(['bin'], options))[0],
        async options => (await level.iterator(options).all())[0][1],
        async options => (await Array.fromAsync(level.values(options)))[0],
        options => inTransaction(view => view.get('bin', options)),
        options => inTransaction(async view => (await view.getMany(['bin'], options))[0]),
        options => inTransaction(async view => (await view.values(options).all())[0]),
        async options => (await Array.fromAsync(level.changesSince(sequence, options))).at(-1).value
      ]
      for (const hex of ['22ff22', 'eda080', 'c080', 'f09f98', '61'.repeat(40) + '80' + '61'.repeat(40)]) {
        await level.put('bin', Buffer.from(hex, 'hex'))
        t.is(await level.get('bin', { valueEncoding: 'hex' }), hex)
        for (const read of reads) {
          t.same(await read(), Buffer.from(hex, 'hex'), String(read))
          await refuses(() => read(json), /^LEVEL_DECODE_ERROR The value of the key '(!s!)?bin' is not UTF-8: .*valueEncoding 'buffer'/)
        }
      }
      const keys = [Buffer.from([0xfe]), Buffer.from([0xff])]
      await level.batch([{ type: 'del', key: 'bin' }, ...keys.map(key => ({ type: 'put', key, value: key }))])
      t.same(await level.keys().all(), keys)
      t.same([level.getSync(keys[0]), await level.values({ gt: keys[0] }).all()], [keys[0], [keys[1]]])
      await refuses(() => level.keys({ keyEncoding: 'json' }).all(), /^LEVEL_DECODE_ERROR The key <Buffer fe> is not UTF-8: .*keyEncoding 'buffer'/)
    }
    await db.sublevel('j').put('bin', Buffer.from('22ff22', 'hex'))
    const level = db.sublevel('j', json)
    await level.open()
    await refuses(() => level.getSync('bin'), /^LEVEL_DECODE_ERROR/)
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
