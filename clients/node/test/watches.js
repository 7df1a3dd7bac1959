'use strict'
// The tests of changesSince's options, for a directory and a cluster. `open` resolves to an empty
// database, and `locationOf` returns the path or URL that opens it.

const { execFile } = require('child_process')
const { getEventListeners } = require('events')
const { promisify } = require('util')
const test = require('tape')
const { tupleEncoding } = require('..')
const { codeOf, failure } = require('./helpers')

const RETAINED = { changeRetention: 3_600_000 }
const DONE = { value: undefined, done: true }

async function sequenceOf (db) {
  await db.open()
  const snapshot = db.snapshot()
  return snapshot.sequence().finally(() => snapshot.close())
}

// Resolves after a whole wait of another stream, so that the earlier streams are waiting too.
const settle = async db => Array.fromAsync(db.changesSince(await sequenceOf(db), { prefix: 'none', wait: 1 }))

function testWatches (open, locationOf) {
  test('a stream has the keys of its level and prefix, in the encodings of that level', async function (t) {
    const db = await open(t, RETAINED)
    const orders = await db.keyspace('orders', { valueEncoding: 'json' })
    const nested = orders.sublevel('a').sublevel('b', { keyEncoding: tupleEncoding.integers })
    const start = await sequenceOf(db)
    await db.batch([['eu/0', 'x', db], ['eu/1', 1, orders], ['us/2', 2, orders], [['eu', 3], 'y', nested], [['eur'], 'z', nested]]
      .map(([key, value, sublevel]) => ({ type: 'put', key, value, sublevel })))
    const read = async (level, options) => (await Array.fromAsync(level.changesSince(start, options)))
      .map(({ type, key, value, gte, lt }) => type === 'put' ? [key, value] : [gte.toString(), lt?.toString()])
    t.same(await read(db, { prefix: '' }), [['eu/0', 'x']])
    t.same((await read(db, { wait: 0 })).map(([key]) => Buffer.isBuffer(key)), Array(5).fill(true))
    t.is((await read(orders, { valueEncoding: 'utf8' })).length, 4)
    t.same(await read(nested, { prefix: ['eu'] }), [[['eu', 3], 'y']])
    await orders.clear()
    t.same(await read(orders, { prefix: 'eu/' }), [['eu/1', 1], ['eu/', 'eu0']])
    t.same(await read(nested), [[['eu', 3], 'y'], [['eur'], 'z'], ['', undefined]])
    for (const options of [{ wait: -1 }, { wait: NaN }, { wait: '1' }, { signal: {} }, { prefix: 'a', keyEncoding: 'json' }]) {
      t.throws(() => db.changesSince(0, options), new RegExp(`option '${Object.keys(options)[0]}'`))
    }
  })

  test('the sequence advances during a wait without a limit', async function (t) {
    const db = await open(t, RETAINED)
    const start = await sequenceOf(db)
    const stream = db.changesSince(start, { prefix: 'quiet', wait: Infinity })
    const first = stream.next()
    await db.put('other', '')
    while (stream.sequence === start) await settle(db)
    await db.put('quiet', '')
    t.is((await first).value.key, 'quiet')
    await stream.close()
  })

  test('a stream waits for changes, and its sequence skips only those of other keys', async function (t) {
    const db = await open(t, RETAINED)
    const orders = await db.keyspace('orders')
    const stream = orders.changesSince(await sequenceOf(db), { wait: 2 ** 31 })
    t.is(String(stream), '[object AsyncGenerator]')
    const first = stream.next()
    await settle(db)
    await orders.batch().put('a', '').put('b', '').write()
    t.is((await first).value.sequence, stream.sequence)
    await stream.close()
    await db.put('other', '')
    const resumed = orders.changesSince(stream.sequence, { wait: 0.5 })
    const [{ key, sequence }, ...rest] = await Array.fromAsync(resumed)
    t.same([key, rest, resumed.sequence > sequence], ['b', [], true])
    const dropped = orders.changesSince(resumed.sequence, { wait: Infinity })
    const last = dropped.next()
    await settle(db)
    await db.dropKeyspace('orders')
    t.same([(await last).value.type, await codeOf(dropped.next())], ['clear', 'FIRN_NOT_FOUND'])
  })

  test('a signal, return, throw and each close end a wait', async function (t) {
    const db = await open(t, RETAINED)
    for (const isWaiting of [false, true]) {
      for (const [end, outcome] of [
        [({ controller }) => controller.abort(), 'LEVEL_ABORTED'],
        [({ stream }) => stream.return(), DONE],
        [({ stream }) => failure(stream.throw(new Error())), DONE],
        [({ stream }) => stream.close(), DONE],
        [({ level }) => level.close(), 'LEVEL_DATABASE_NOT_OPEN'],
        [({ level }) => level.parent.close(), 'LEVEL_DATABASE_NOT_OPEN'],
        [() => db.close(), 'LEVEL_DATABASE_NOT_OPEN']
      ]) {
        const [start, level, controller] = [await sequenceOf(db), (await db.keyspace('a')).sublevel('b'), new AbortController()]
        const stream = level.changesSince(start, { wait: 3_600_000, signal: controller.signal })
        const step = stream.next().catch(error => error.code)
        if (isWaiting) await settle(db)
        await end({ stream, level, controller })
        t.same([await step, await stream.next(), stream.sequence, getEventListeners(controller.signal, 'abort')], [outcome, DONE, start, []], String(end))
      }
    }
    await db.open()
    const error = await failure(db.changesSince(0, { signal: AbortSignal.abort('why') }).next())
    t.same([error.name, error.cause], ['AbortError', 'why'])
  })

  test('a thousand waiting streams delay no other call', async function (t) {
    const db = await open(t, RETAINED)
    const start = await sequenceOf(db)
    const streams = Array.from({ length: 1000 }, () => db.changesSince(start, { prefix: 'k', wait: Infinity }))
    const steps = Promise.all(streams.map(stream => stream.next()))
    t.same([await db.get('k'), await Array.fromAsync(db.changesSince(start)), await settle(db)], [undefined, [], []])
    await db.put('k', 'v')
    t.ok((await steps).every(({ value }) => value.value === 'v'))
  })

  test('a wait keeps a process alive, but not a dropped stream or a terminated worker', async function (t) {
    const db = await open(t, RETAINED)
    const start = await sequenceOf(db)
    await db.put('k', '')
    await db.close()
    const prelude = `const db = new (require(${JSON.stringify(require.resolve('..'))}).FirnLevel)(${JSON.stringify(locationOf(db))}, ${JSON.stringify(RETAINED)})
      const watch = (prefix, wait = Infinity, signal) => db.changesSince(${start}, { prefix, wait, signal });`
    const run = async source => (await promisify(execFile)(process.execPath, ['--expose-gc', '-e', source])).stdout
    t.is(await run(`${prelude} watch('new').next().then(({ value }) => console.log(value.key))
      watch('none', 1).next().then(() => setTimeout(() => db.put('new', ''), 1).unref())`), 'new\n')
    t.is(await run(`${prelude} const { signal } = new AbortController()
      const check = () => events.getEventListeners(signal, 'abort').length > 0 ? (gc(), setImmediate(check)) : console.log('released')
      watch('k', Infinity, signal).next().then(check)`), 'released\n')
    const waiting = then => `${prelude} watch('none').next(); watch('none', 1).next().then(() => ${then})`
    t.is(await run(waiting('process.exit()')), '')
    t.is(await run(`const worker = new worker_threads.Worker(${JSON.stringify(waiting("require('worker_threads').parentPort.postMessage(0)"))}, { eval: true })
      worker.on('message', () => worker.terminate())`), '')
  })
}

module.exports = { testWatches }
