'use strict'
// Archives, restores from them, and their readers.

const { execFile } = require('child_process')
const crypto = require('crypto')
const { once } = require('events')
const fs = require('fs')
const http = require('http')
const os = require('os')
const path = require('path')
const { promisify } = require('util')
const test = require('tape')
const { FirnLevel } = require('..')

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'firn-level-'))
test.onFinish(() => fs.rmSync(folder, { recursive: true }))

const place = (name) => path.join(folder, name)
const failure = (promise) => promise.then(() => ({}), error => error.cause ?? error)

async function read (location, options) {
  const db = new FirnLevel(location, options)
  const value = await db.get('key')
  await db.close()
  return value
}

test('an archive restores a sequence, a time or the newest state', async function (t) {
  const archive = place('history')
  const db = new FirnLevel(place('history.db'), { archive, archiveInterval: 10, archiveRetention: 3_600_000 })
  await db.put('key', 'old')
  await db.put('key', 'new')
  await db.syncArchive()
  const { archivedSequence, lag, isStopped, error } = db.archiveStatus()
  t.same([archivedSequence, lag, isStopped, error], [2, 0, false, undefined])
  await db.close()

  const { last } = (await FirnLevel.listArchive(archive)).at(-1)
  const report = await FirnLevel.verifyArchive(archive)
  t.same([last.sequence, report.damage, report.objects > 0], [2, [], true])
  const cases = { sequence: [{ sequence: 1 }, 'old'], date: [{ time: last.time }, 'new'], newest: [{}, 'new'] }
  for (const [name, [at, value]] of Object.entries(cases)) {
    t.is((await FirnLevel.restoreArchive(archive, place(name), at)).sequence, at.sequence ?? 2)
    t.is(await read(place(name)), value)
    t.is(await read(place(name + '-scratch'), { archive, at }), value)
  }
  t.is((await failure(FirnLevel.restoreArchive(archive, place('early'), { time: 1 }))).code, 'FIRN_NOT_FOUND')
})

test('an empty folder serves more than its local limit, and a reader follows the archive', async function (t) {
  const options = { archive: place('cold'), localBytesMax: 1 << 20 }
  const value = crypto.randomBytes(2 << 20).toString('base64')
  const first = new FirnLevel(place('first.db'), options)
  await first.put('large', value)
  await first.compactRange('a', 'z')
  await first.close()
  const second = new FirnLevel(place('second.db'), options)
  await second.open()
  t.ok(second.archiveStatus().coldBytes > 1 << 20)
  t.ok(await second.get('large') === value)

  const reader = new FirnLevel(place('cache'), { ...options, reader: true, pollInterval: 0 })
  await reader.open()
  await second.put('key', 'followed')
  await second.syncArchive()
  t.is(await reader.get('key'), undefined)
  await reader.catchUp()
  t.is(await reader.get('key'), 'followed')
  await Promise.all([reader.close(), second.close()])
})

test('an s3 URL reaches its endpoint', async function (t) {
  const requests = []
  const server = http.createServer((request, response) => {
    requests.push(request.url)
    response.writeHead(403).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `s3://bucket/app?endpoint=http://127.0.0.1:${server.address().port}&anonymous=true`
  const program = `require(${JSON.stringify(path.join(__dirname, '..'))}).FirnLevel.listArchive('${url}').catch(error => console.log(error.code))`
  const inherited = Object.entries(process.env).filter(([name]) => !/^AWS_|_proxy$/i.test(name))
  const env = { ...Object.fromEntries(inherited), AWS_CONFIG_FILE: os.devNull, AWS_SHARED_CREDENTIALS_FILE: os.devNull }
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program], { env })
  server.close()
  t.same([stdout, requests[0]?.startsWith('/bucket')], ['FIRN_INVALID_ARGUMENT\n', true])
})

test('archives refuse misuse', async function (t) {
  const archive = place('misuse')
  for (const options of [{ archive: 7 }, { archive: '' }, { localBytesMax: 1 << 20 }, { at: {} }, { archive, archiveInterval: '1s' },
    { archive, at: new Date() }, { archive, at: { sequense: 1 } }, { archive, at: {}, reader: true }]) {
    t.ok(await failure(new FirnLevel(place('misuse.db'), options).open()) instanceof TypeError, JSON.stringify(options))
  }
  for (const moment of [new Date(), 5, null, { time: 'noon' }, { time: new Date('noon') }, { sequence: -1 }]) {
    t.ok(await failure(FirnLevel.restoreArchive(archive, place('never'), moment)) instanceof TypeError)
  }
  t.is((await failure(new FirnLevel(place('misuse.db'), { archive, localBytesMax: 1 }).open())).code, 'FIRN_INVALID_ARGUMENT')
  t.is((await failure(FirnLevel.listArchive(archive))).code, 'FIRN_NOT_FOUND')
  const plain = new FirnLevel(place('plain.db'))
  t.is((await failure(plain.syncArchive())).code, 'FIRN_INVALID_ARGUMENT')
  t.throws(() => plain.archiveStatus(), /archive/)
  await plain.close()
})

test('a key encrypts the archive for every function', async function (t) {
  const [archive, archiveKey, archiveKeyFile] = [place('sealed'), crypto.randomBytes(32), place('key')]
  fs.writeFileSync(archiveKeyFile, archiveKey.toString('base64'))
  const db = new FirnLevel(place('sealed.db'), { archive, archiveKey })
  await db.put('key', 'secret')
  await db.close()
  t.is((await FirnLevel.listArchive(archive, { archiveKeyFile })).at(-1).last.sequence, 1)
  t.same((await FirnLevel.verifyArchive(archive, { archiveKey })).damage, [])
  await FirnLevel.restoreArchive(archive, place('unsealed.db'), {}, { archiveKey })
  t.is(await read(place('unsealed.db')), 'secret')
  t.is(await read(place('sealed.cache'), { archive, archiveKey, reader: true }), 'secret')
  t.is(await read(place('sealed.scratch'), { archive, archiveKeyFile, at: {} }), 'secret')
  for (const [options, text] of [[{}, /no key was given/], [{ archiveKey: Buffer.alloc(32) }, /wrong key/],
    [{ archiveKey: 'password' }, /must be a Buffer/], [{ archiveKeyFile: null }, /must be a string/]]) {
    t.match((await failure(FirnLevel.listArchive(archive, options))).message, text)
  }
})
