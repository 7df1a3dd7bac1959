'use strict'
// A URL that asks for a mirror. tests/cluster/nodejs_test.py starts the server.

const { execFile } = require('child_process')
const { pbkdf2Sync, randomBytes } = require('crypto')
const { once } = require('events')
const { promisify } = require('util')
const { Worker } = require('worker_threads')
const test = require('tape')
const { FirnLevel } = require('../..')
const { failure, codeOf } = require('../helpers')
const { pause, resume } = require('./server')

const { FIRN_URL } = process.env
let count = 0

async function openUrl (t, url) {
  const db = new FirnLevel(url)
  t.teardown(() => db.close())
  await db.open()
  return db
}

// Resolves to two handles of a new keyspace, which has more rows than the first pages of an iterator.
async function open (t, parameters = '') {
  const plainUrl = `${FIRN_URL}&keyspace=${++count}`
  const writer = await openUrl(t, plainUrl)
  const rows = Array.from({ length: 1000 }, (_, i) => ({ type: 'put', key: `!s!${1000 + i}`, value: 'row' }))
  await writer.batch([{ type: 'put', key: 'a', value: 'old' }, ...rows])
  const url = `${plainUrl}&mirror=1h${parameters}`
  return { writer, url, db: await openUrl(t, url) }
}

async function whilePaused (work) {
  pause()
  try {
    return await work()
  } finally {
    resume()
  }
}

test('gets need no cluster, and let the event loop turn', async function (t) {
  const { db, writer } = await open(t)
  t.is(writer.mirrorStatus(), undefined)
  t.notOk(db.location.includes('mirror'))
  await whilePaused(async () => {
    t.same([await db.get('a'), db.getSync('a'), await db.getMany(['a', 'b']), await db.has('b')], ['old', 'old', ['old', undefined], false])
    const { state, localReads, remoteReads, copies, error } = db.mirrorStatus()
    t.same([state, localReads, remoteReads, copies, error], ['current', 4, 0, 1, undefined])
    for (const read of [() => db.get('a'), () => db.keys({ limit: 1 }).all()]) {
      let reads = 0
      const turn = { hasEnded: false }
      setImmediate(() => setImmediate(() => { turn.hasEnded = true }))
      for (; !turn.hasEnded; reads++) {
        await read()
        pbkdf2Sync('', '', 5000, 32, 'sha256') // The program works on each result.
      }
      t.ok(reads < 100, `${reads} reads in two turns`)
    }
  })
  t.same((await Promise.all([db.get('a'), db.put('a', 'own')]))[0], 'old', 'a get sees no later write')
  t.is(await db.get('a'), 'own')
})

for (const parameters of ['', '&mirror_prefix=!s!']) {
  test(`iterators need no cluster, wherever they seek first (${parameters})`, async function (t) {
    const { db } = await open(t, parameters)
    await whilePaused(async () => {
      for (const [reverse, target, rows] of [[false, '1900', 100], [true, '1099', 100], [false, '', 1000], [true, 'z', 1000], [false, 'z', 0]]) {
        const iterator = db.sublevel('s').keys({ reverse, gte: '', lt: '~' })
        iterator.seek(target)
        await iterator.next()
        iterator.seek('1500')
        await iterator.next()
        iterator.seek(target)
        t.is((await iterator.all()).length, rows)
      }
    })
    t.is(db.mirrorStatus().remoteReads, 0)
    const iterator = db.keys()
    iterator.seek('!s!1999')
    t.same(await iterator.all(), ['!s!1999', 'a'])
    t.is(db.mirrorStatus().remoteReads > 0, parameters !== '')
  })
}

test('snapshots and explicit transactions see the last write', async function (t) {
  const { db, writer } = await open(t)
  await writer.put('a', 'first')
  t.is(await db.get('a', { snapshot: db.snapshot() }), 'first')
  await writer.put('a', 'second')
  t.is(await (await db.transaction()).get('a'), 'second')
})

test('transact reports no stale result and no stale error', async function (t) {
  const { db, writer } = await open(t)
  for (const throws of [false, true]) {
    let runs = 0
    const value = await db.transact(async (transaction) => {
      const read = await transaction.get('a')
      if (++runs > 1) return read
      await writer.put('a', `new ${throws}`)
      if (throws) throw new Error('stale')
      return read
    })
    t.same([value, runs], [`new ${throws}`, 2])
  }
  const own = new Error('own')
  t.is(await failure(db.transact(async (transaction) => { await transaction.get('a'); throw own })), own)
  const only = await db.transact(async (transaction) => {
    const read = await transaction.get('a')
    await writer.put('a', 'later')
    return read
  }, { attempts: 1 })
  t.is(only, 'new true', 'the only attempt reads from a snapshot')
})

test('a failed validation replaces the error of the body, and delays no close', async function (t) {
  const { db, url } = await open(t)
  const hasty = await openUrl(t, url.replace('?timeout=', '?timeout=500ms&open_timeout='))
  while (hasty.mirrorStatus().state !== 'current');
  const own = new Error('own')
  const fail = level => failure(level.transact(async (transaction) => {
    await transaction.get('a')
    if (level === db) db.close()
    throw own
  }))
  const [unavailable, closed] = await whilePaused(() => Promise.all([fail(hasty), fail(db)]))
  t.same([unavailable.code, closed.code], ['FIRN_UNAVAILABLE', 'LEVEL_DATABASE_NOT_OPEN'])
  t.ok(unavailable.cause === own && closed.cause === own)
  t.is(await codeOf(() => db.mirrorStatus()), 'LEVEL_DATABASE_NOT_OPEN')
})

test('a fallback warns once', async function (t) {
  const { db, writer, url } = await open(t, '&mirror_memory=4MiB')
  const codes = []
  const note = ({ code }) => codes.push(code)
  process.on('warning', note)
  t.teardown(() => process.off('warning', note))
  for (let i = 0; i < 12; i++) await writer.put(`large${i}`, randomBytes(1 << 20), { valueEncoding: 'buffer' })
  while (codes.length === 0) await db.get('a')
  const second = await openUrl(t, url)
  t.same([await db.get('a'), second.mirrorStatus().state], ['old', 'stopped'])
  t.same(codes, ['FIRN_MIRROR_FALLBACK', 'FIRN_MIRROR_FALLBACK'])
})

test('an open mirror delays neither an exit nor the end of a worker', async function (t) {
  const { url } = await open(t)
  const start = `const db = new (require(${JSON.stringify(require.resolve('../..'))}).FirnLevel)(${JSON.stringify(url)}); db.get('a')`
  await Promise.all(['', '.then(() => process.exit())'].map(end => promisify(execFile)(process.execPath, ['-e', start + end])))
  const loop = ".then(async () => { require('worker_threads').parentPort.postMessage(0); for (;;) await db.get('a') })"
  const worker = new Worker(start + loop, { eval: true })
  await once(worker, 'message')
  t.is(await worker.terminate(), 1)
})
