'use strict'
// tests/cluster/nodejs_test.py starts the server, which takes at most 100 operations in a call.

const { execFile } = require('child_process')
const { randomBytes } = require('crypto')
const { once } = require('events')
const fs = require('fs')
const net = require('net')
const { PassThrough, pipeline } = require('stream')
const { setImmediate } = require('timers/promises')
const { inspect, promisify } = require('util')
const { Worker } = require('worker_threads')
const test = require('tape')
const { FirnLevel } = require('../..')
const { kNativeDatabase } = require('../../lib/internal')
const { failure, codeOf, contents, newPath } = require('../helpers')
const { testFeatures } = require('../features')
const { testWatches } = require('../watches')
const { pause, resume } = require('./server')

const { FIRN_URL, FIRN_METRICS } = process.env
const OPEN = `const db = new (require(${JSON.stringify(require.resolve('../..'))}).FirnLevel)(process.env.FIRN_URL);`

const DATA_METHODS = 'Read|Commit|Exchange'

const times = (length, call) => Promise.all(Array.from({ length }, (_, i) => call(i)))

async function open (t, options) {
  const db = new FirnLevel(FIRN_URL, options)
  t.teardown(() => db.close())
  await db.clear()
  for (const name of await db.keyspaces()) await db.dropKeyspace(name)
  return db
}

async function countCalls (methods = '') {
  const metrics = await (await fetch(FIRN_METRICS)).text()
  return [...metrics.matchAll(new RegExp(`^firn_client_calls_total\\S*(?:${methods})\\S* (\\d+)`, 'gm'))].reduce((sum, [, count]) => sum + Number(count), 0)
}

testFeatures(open)
testWatches(open, () => FIRN_URL)

test('a stream of changes ends at once while the cluster is silent', async function (t) {
  const db = await open(t, { changeRetention: 3_600_000 })
  const start = await db.snapshot().sequence()
  pause()
  for (const wait of [undefined, 1, Infinity]) {
    const stream = db.changesSince(start, { wait })
    const step = stream.next()
    await setImmediate()
    await stream.close()
    t.ok((await step).done)
  }
  const step = codeOf(db.changesSince(start, { wait: Infinity }).next())
  await setImmediate()
  await db.close()
  t.is(await step, 'LEVEL_DATABASE_NOT_OPEN')
  resume()
})

test('a URL with a keyspace is a database of its own', async function (t) {
  const whole = await open(t)
  await whole.put('k', 'default')
  const url = FIRN_URL.replace('?', '/search?')
  t.match((await failure(new FirnLevel(url, { createIfMissing: false }).open())).cause.message, /does not exist/)
  const db = new FirnLevel(url)
  const sublevel = db.sublevel('s')
  await db.put('old', '1')
  await db.clear()
  await db.batch([{ type: 'put', key: 'a', value: '1', sublevel }, { type: 'put', key: 'k', value: 'own' }])
  await sublevel.put('b', '2')
  t.same(await sublevel.keys({ gt: 'a' }).all(), ['b'])
  await db.close()
  await db.open()
  await db.sublevel('s').clear({ lt: 'b' })
  t.same(await (await whole.keyspace('search')).keys().all(), ['!s!b', 'k'])
  t.same(await whole.iterator().all(), [['k', 'default']])
  t.is(db.location, url.split('?')[0])
  await db.close()
})

test('no call blocks the event loop, and reads see no later write', async function (t) {
  const db = await open(t)
  await db.put('k', 'old')
  for (const write of [() => db.put('k', 'new'), () => db.clear(), () => db.transact(async view => view.put('k', await view.get('k') + '!'))]) {
    pause()
    const [snapshot, iterator] = [db.snapshot(), db.values()]
    const reads = times(100, () => Promise.all([db.get('k'), db.values().all(), db.transaction().then(view => view.get('k'))]))
    const others = Promise.all([write(), snapshot.sequence(), db.keyspace('a'), db.approximateSize('a', 'b'), db.snapshot().close()])
    await setImmediate()
    await fs.promises.stat('.')
    resume()
    await others
    t.same([...new Set([await reads, await iterator.next(), db.getSync('k', { snapshot })].flat(3))], ['old'], String(write))
    await db.put('k', 'old')
  }
})

test('concurrent calls share round trips, and one bad call fails alone', async function (t) {
  const db = await open(t)
  const transaction = await db.transaction()
  const keyOf = i => i === 123 ? 'k'.repeat(70_000) : String(i)
  for (const call of [key => db.put(key, key, { expireAfter: 3_600_000 }), key => db.get(key), key => db.has(key), key => transaction.get(key)]) {
    const [expected, before] = [await codeOf(call(keyOf(123))), await countCalls()]
    const codes = await times(500, i => codeOf(call(keyOf(i))))
    const calls = await countCalls() - before
    t.ok(calls > 0 && calls < 100, `${call} made ${calls} calls`)
    t.same([codes.splice(123, 1), codes.filter(Boolean)], [[expected], []])
  }
  t.same(await times(100, i => db.get(String(i))), await times(100, String))
})

test('the gets of one turn leave in one call, and so do its puts', async function (t) {
  const db = await open(t)
  const snapshot = db.snapshot()
  await snapshot.sequence()
  for (const call of [key => db.put(key, ''), key => db.get(key), key => db.get(key, { snapshot })]) {
    const before = await countCalls(DATA_METHODS)
    for (let round = 0; round < 10; round++) await times(64, i => call(String(i)))
    t.is(await countCalls(DATA_METHODS) - before, 10, String(call))
  }
})

test('loops that write stay in one call, and loops that only read split into two at most', async function (t) {
  const db = await open(t)
  const countCallsOf = async (rounds, call) => {
    const before = await countCalls(DATA_METHODS)
    await times(64, async (i) => {
      for (let round = 0; round < rounds; round++) await call(String(i))
    })
    return await countCalls(DATA_METHODS) - before
  }
  t.is(await countCallsOf(30, key => db.put(key, '')), 30)
  t.is(await countCallsOf(5, key => db.get(key)), 5)
  const calls = await countCallsOf(30, key => db.get(key))
  t.ok(calls > 30 && calls <= 60, `${calls} calls`)
})

test('calls that wait for the server take no thread', async function (t) {
  const db = await open(t)
  const countThreads = () => fs.readdirSync('/proc/self/task').length
  const callAll = count => times(count, i => Promise.all([
    db.get('k'), db.hasMany(['a', 'b']), db.keys({ lt: 'a' }).all(), db.put(`put ${i}`, '', { expireAfter: 3_600_000 }),
    db.transact(async view => view.put(`transact ${i}`, await view.get('k') ?? ''))
  ]))
  await callAll(1)
  const before = countThreads()
  pause()
  const calls = callAll(500)
  await setImmediate()
  await setImmediate()
  const waiting = countThreads()
  resume()
  await calls
  t.ok(Math.max(waiting, countThreads()) <= before, `${before} threads became ${waiting}, and then ${countThreads()}`)
})

test('a transact whose commit waits for a hold stops no other write', async function (t) {
  const [db, other] = [await open(t), await open(t)]
  let waiting
  let runs = 0
  await other.transact(async (view) => {
    await view.put('held', await view.get('held') ?? '')
    if (++runs === 1) await other.put('held', '')
    if (runs !== 2) return
    await new Promise((resolve) => {
      waiting = db.transact(own => own.get('none').then(() => own.put('held', 'last')).then(resolve))
    })
    await db.get('none')
    await Promise.all([db.put('free', ''), db.transact(async own => own.put('also free', await own.get('none') ?? ''))])
  })
  await waiting
  t.same([runs, await db.get('held')], [2, 'last'])
})

// Returns a function that lets the patience of close() run out.
function takeInterval (t) {
  const { setInterval } = globalThis
  t.teardown(() => { globalThis.setInterval = setInterval })
  let tick
  globalThis.setInterval = (callback, interval) => {
    tick = () => { for (let waited = 0; waited < 1000; waited += interval) callback() }
    return { unref () {} }
  }
  return () => tick()
}

test('close ends the reads that wait for a silent server, and waits for the writes', async function (t) {
  t.teardown(resume)
  const tick = takeInterval(t)
  for (const writes of [false, true]) {
    const db = await open(t)
    const [snapshot, transaction, other] = [db.snapshot(), await db.transaction(), await db.keyspace('other')]
    await snapshot.sequence()
    pause()
    const reads = [db.get('k', { snapshot }), transaction.get('k'), db.transact(view => view.get('k')), other.get('k'),
      db.approximateSize('a', 'b'), db.snapshot().sequence(), ...Array.from({ length: 300 }, () => db.keys().all())]
    const written = writes && db.put('k', 'written')
    const closed = db.close()
    tick()
    t.same([...new Set(await Promise.all(reads.map(codeOf)))], ['LEVEL_DATABASE_NOT_OPEN'])
    await (writes || closed)
    tick()
    resume()
    await Promise.all([written, closed])
    await db.open()
    t.is(await db.has('k'), writes)
    await db.close()
  }
})

test('close waits for reads as long as the server answers', async function (t) {
  const db = await open(t)
  await times(3000, i => db.put(String(i), ''))
  const tick = takeInterval(t)
  const [first, keys] = [db.get('0'), db.keys().all()]
  const closed = db.close()
  await first
  tick()
  t.is((await keys).length, 3000)
  await closed
})

test('close awaits the reads of a healthy server, even if the program blocks its thread', async function (t) {
  const db = await open(t)
  await db.put('k', 'v')
  const read = db.get('k')
  const closed = db.close()
  for (const end = performance.now() + 1100; performance.now() < end;);
  t.is(await read, 'v')
  await closed
})

test('close waits for a value that keeps arriving', async function (t) {
  const value = randomBytes(1 << 20)
  await (await open(t)).put('large', value, { valueEncoding: 'buffer' })
  const { hostname, port } = new URL(FIRN_URL)
  const answers = new PassThrough()
  const proxy = net.createServer((client) => {
    const server = net.connect(port, hostname)
    pipeline(client, server, answers, () => {})
    answers.on('data', chunk => client.write(chunk))
    t.teardown(() => client.destroy())
  }).listen(0, '127.0.0.1')
  t.teardown(() => proxy.close())
  await once(proxy, 'listening')
  const db = new FirnLevel(FIRN_URL.replace(`${hostname}:${port}`, `127.0.0.1:${proxy.address().port}`))
  await db.open()
  const tick = takeInterval(t)
  answers.pause()
  const read = db.get('large', { valueEncoding: 'buffer' })
  const closed = db.close()
  const before = db[kNativeDatabase].answers()
  while (answers.read(4096) === null) await setImmediate()
  while (db[kNativeDatabase].answers() === before) await setImmediate()
  tick()
  answers.resume()
  t.ok(value.equals(await read))
  await closed
})

test('close ends an open that waits for an absent server', async function (t) {
  const tick = takeInterval(t)
  const db = new FirnLevel(`firn+unix://${newPath()}?open_timeout=1h`)
  const opened = codeOf(db.open())
  for (db.close(); db.status !== 'closed'; await setImmediate()) tick()
  t.is(await opened, 'LEVEL_DATABASE_NOT_OPEN')
})

test('reads of different kinds share round trips, and pass no write of their transaction', async function (t) {
  const db = await open(t)
  const other = await db.keyspace('other')
  await Promise.all([db.put('k', 'old'), other.put('k', 'other')])
  const [snapshot, view] = [db.snapshot(), await db.transaction()]
  await db.put('k', 'new')
  const before = await countCalls()
  const read = () => Promise.all([db.get('k'), other.get('k'), db.has('k'), db.get('k', { snapshot }), view.get('k'), view.has('k')])
  const rows = await Promise.all([times(50, read), view.del('k'), times(50, read)])
  t.same([...new Set(rows.flat().filter(Boolean).map(String))], ['new,other,true,old,old,true', 'new,other,true,old,,false'])
  t.ok(await countCalls() - before < 50)
})

test("a transaction's hasMany downloads no values", async function (t) {
  const sockets = []
  const proxy = net.createServer((client) => {
    const { port, hostname } = new URL(FIRN_URL)
    const server = net.connect(port, hostname)
    sockets.push(server)
    pipeline(client, server, client, () => {})
  }).listen(newPath())
  await once(proxy, 'listening')
  const db = new FirnLevel(`firn+unix://${proxy.address()}`)
  await db.put('large', Buffer.alloc(500_000))
  t.same(await db.transact(view => view.hasMany(['large', 'none'])), [true, false])
  const total = name => sockets.reduce((sum, socket) => sum + socket[name], 0)
  t.ok(total('bytesWritten') > 500_000 && total('bytesRead') < 100_000)
  await db.close()
  proxy.close()
  for (const socket of sockets) socket.destroy()
})

test('clear deletes more keys than fit into a call', async function (t) {
  const db = await open(t)
  await times(500, i => db.put(String(1000 + i), ''))
  await db.clear({ limit: 251 })
  t.same(await db.keys({ limit: 1 }).all(), ['1251'])
  const snapshot = db.snapshot()
  await db.put('later', '')
  await db.clear({ snapshot })
  t.same(await db.keys().all(), ['later'])
})

test('in an outage, queued calls do not wait for one timeout after another', async function (t) {
  const db = new FirnLevel(FIRN_URL.replace('1h', '500ms'))
  t.teardown(() => { resume(); return db.close() })
  while (await codeOf(db.open()));
  pause()
  t.is(await codeOf(db.get('k')), 'FIRN_UNAVAILABLE')
  const calls = [() => db.get('k'), () => db.keys().all(), () => db.transact(view => view.get('k')), () => db.put('unsent', '')]
  const errors = await Promise.all(calls.map(call => times(300, () => failure(call()))))
  t.same([...new Set(errors.flat().map(error => error.code))], ['FIRN_UNAVAILABLE'])
  for (const each of errors.slice(1)) t.ok(each.some(error => /was not sent/.test(error.message)))
  resume()
  while (await codeOf(db.get('k')));
  t.notOk(await new FirnLevel(FIRN_URL).has('unsent'))
})

test('the transactions that wait for a hot key delay neither other holds nor writes', async function (t) {
  const db = await open(t, { valueEncoding: 'json' })
  const increment = (key, work) => db.transact(async (view) => {
    const count = await view.get(key) ?? 0
    await work?.(count)
    await view.put(key, count + 1)
  })
  let nested, added
  let holders = 0
  await times(150, () => increment('hot', async (count) => {
    holders = Math.max(holders, count)
    if (count === 20) await (nested ??= times(5, () => increment('cold')).then(() => holders - count))
    if (count === 40) added ??= db.add('hot', 0).then(() => holders - count)
  }))
  t.ok(await nested < 20 && await added < 20, `they waited for ${await nested} and ${await added} holders`)
  t.same(await db.getMany(['hot', 'cold']), [150, 5])
})

test('hundreds of contending bodies all commit', async function (t) {
  const db = await open(t, { valueEncoding: 'json' })
  await db.put('count', 0)
  const reads = [view => view.get('count'), view => view.values({ lte: 'count' }).next()]
  const counts = await times(300, i => db.transact(async (transaction) => {
    const count = await reads[i % 2](transaction)
    await Promise.all([transaction.get('other'), db.get('other')]) // The holder needs threads too.
    await transaction.put('count', count + 1)
    return count
  }))
  t.same([await db.get('count'), new Set(counts).size], [300, 300])
})

test("transact follows earlier writes, and reports its last conflict or its body's error", async function (t) {
  const db = await open(t)
  times(1000, i => db.put('k', String(i)))
  await db.transact(async transaction => transaction.put('k', await transaction.get('none') ?? 'last'))
  t.same(await contents(db), { k: 'last' })
  const conflict = view => view.get('k').then(() => db.put('k', '')).then(() => view.del('k'))
  t.match((await failure(db.transact(conflict, { attempts: 2 }))).message, /each of 2 attempt/)
  const error = new Error('of the body')
  t.is(await failure(db.transact(view => view.get('k').then(() => { throw error }))), error)
})

test('calls about files say that they are not supported', async function (t) {
  const db = await open(t)
  for (const call of [() => db.backup(newPath()), () => db.checkpoint(newPath()), () => db.verify(), () => db.compactRange('a', 'b'),
    () => db.setScrub(), () => db.scrubStatus(), () => db.getProperty(''), () => db.syncArchive(), () => db.archiveStatus(),
    () => db.bulkLoad([]), () => new FirnLevel(FIRN_URL, { archive: newPath() }).open().catch(error => { throw error.cause })]) {
    t.is(await codeOf(call), 'LEVEL_NOT_SUPPORTED', String(call))
  }
  t.ok(await codeOf(FirnLevel.destroy(FIRN_URL)))
  t.notOk(fs.existsSync('firn:'))
})

test('combined writes with an unknown outcome have one ID, and settle before later calls', async function (t) {
  await open(t)
  const db = new FirnLevel(`firn://${new URL(FIRN_URL).host}?timeout=2s`)
  t.teardown(() => { resume(); return db.close() })
  await db.put('log', '')
  pause()
  // The clear is empty, and so cannot fail.
  const [, error, other] = await Promise.all([db.clear({ gt: 'b', lt: 'a' }), failure(db.append('log', 'a')), failure(db.append('log', 'b'))])
  resume()
  t.same([error.code, other.writeId], ['FIRN_UNKNOWN_OUTCOME', error.writeId])
  await db.append('log', 'c')
  const log = await db.get('log')
  t.is(log, { applied: 'abc', 'never applied': 'c' }[await db.settle(error.writeId)])
})

test('nothing shows a password or a token', async function (t) {
  const { host } = new URL(FIRN_URL)
  for (const url of [`firn://ann:secret@${host}`, `firn://${host}?token=secret`, `FIRN://ann:secret@${host}?unknown=1`]) {
    for (const options of [{}, { reader: true }, { archive: newPath(), at: {} }]) {
      const db = new FirnLevel(url, options)
      const shown = [db, db.location, db.sublevel('a'), await failure(db.get('k')), await failure(FirnLevel.destroy(url))]
      t.doesNotMatch(inspect(shown, { depth: 8, showHidden: true, getters: true }), /secret/)
      t.is(db.location.toLowerCase(), `firn://${host}`)
      await db.close()
    }
  }
})

test('a process and a worker thread end while the server does not answer', async function (t) {
  t.teardown(resume)
  const STALL = `db.transaction().then(() => db.put('k', '')).then(require(${JSON.stringify(require.resolve('./server'))}).pause)`
  const CALLS = "db.put('k', ''); db.get('k'); db.keys().all(); db.snapshot(); db.transact(view => view.get('k'))"
  for (const end of ['', `.then(() => { ${CALLS}; setImmediate(process.exit) })`]) {
    await promisify(execFile)(process.execPath, ['-e', OPEN + STALL + end])
    resume()
  }
  const worker = new Worker(`${OPEN} ${STALL}.then(() => { ${CALLS}; require('worker_threads').parentPort.postMessage('') })`, { eval: true })
  await once(worker, 'message')
  t.is(await worker.terminate(), 1)
})
