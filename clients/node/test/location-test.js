'use strict'
// The library judges each path before anything is created.

const { once } = require('events')
const fs = require('fs')
const { inspect } = require('util')
const test = require('tape')
const { FirnLevel } = require('..')
const { newPath, newDatabase, failure } = require('./helpers')

const URL = 'unknown://name/app'

// A URL that is taken for a path would appear in the working directory.
function enterEmptyFolder (t) {
  const [previous, folder] = [process.cwd(), newPath()]
  fs.mkdirSync(folder)
  process.chdir(folder)
  t.teardown(() => process.chdir(previous))
}

async function open (location, options) {
  const db = new FirnLevel(location, options)
  await db.open().catch((error) => { throw error.cause })
  await db.close()
}

test('no call takes a URL for a folder', async function (t) {
  enterEmptyFolder(t)
  const archive = newPath()
  const db = newDatabase(t, { archive })
  await db.put('k', 'v')
  await db.syncArchive()
  const backup = await db.backup(newPath())
  for (const call of [() => open(URL), () => open(URL, { readOnly: true }), () => open(URL, { reader: true }),
    () => open(URL, { archive: 'archive' }), () => open(URL, { archive, at: {} }), () => open('new/db', { archive: URL }),
    () => FirnLevel.listArchive(URL), () => FirnLevel.verifyArchive(URL), () => FirnLevel.restoreArchive(URL, 'db'),
    () => db.backup(URL), () => db.checkpoint(URL), () => FirnLevel.restore(backup, URL), () => FirnLevel.restore(URL, 'db'),
    () => FirnLevel.restoreArchive(archive, URL), () => open(URL, { archive, reader: true })]) {
    t.match((await failure(call)).message ?? '', /unknown:\/\/|URL|scheme/, String(call))
    t.same(fs.readdirSync('.'), [])
  }
  await failure(FirnLevel.destroy(URL))
  await open(URL, { inMemory: true })
  t.same(fs.readdirSync('.'), [])
})

test("a node's data directory is refused and stays as it is", async function (t) {
  enterEmptyFolder(t)
  fs.writeFileSync('IDENTITY', 'FIRNNODE')
  for (const options of [{}, { readOnly: true }, { archive: 'archive' }]) {
    t.match((await failure(open('.', options))).message, /a node's data directory/)
  }
  t.same(fs.readdirSync('.'), ['IDENTITY'])
})

test('missing parents are created', async function (t) {
  enterEmptyFolder(t)
  await open('a:b/c/db')
  t.ok(fs.existsSync('a:b/c/db/SUPER'))
  t.is((await failure(open('a:b/c/db/SUPER/below'))).code, 'ENOTDIR')
})

test("a new database's folder is private, and its parents and an existing folder are not", async function (t) {
  enterEmptyFolder(t)
  const umask = process.umask(0o022)
  t.teardown(() => process.umask(umask))
  fs.mkdirSync('existing')
  for (const location of ['parent/db', 'slash/', 'existing']) await open(location)
  t.same(['parent/db', 'slash', 'parent', 'existing'].map(name => fs.statSync(name).mode & 0o777), [0o700, 0o700, 0o755, 0o755])
})

test('a database that is already at a URL opens only as a path', async function (t) {
  enterEmptyFolder(t)
  await open(`./${URL}`, { strict: true })
  t.match((await failure(open(URL))).message, /existing local directory: put \.\//)
})

test("a database among a node's files opens with a warning, unless it is strict", async function (t) {
  enterEmptyFolder(t)
  await open('db')
  fs.writeFileSync('db/IDENTITY', 'FIRNNODE')
  const [[warning]] = await Promise.all([once(process, 'warning'), open('db')])
  t.is(warning.code, 'FIRN_AMBIGUOUS_LOCATION')
  t.match((await failure(open('db', { strict: true }))).message, /among a node's files/)
})

test("nothing shows an archive's key", async function (t) {
  const db = newDatabase(t, { archive: newPath(), archiveKey: Buffer.alloc(32, 0xab) })
  const objects = [db, db.sublevel('a'), await db.keyspace('a'), await db.transaction(), db.snapshot(), db.iterator(), db.batch(),
    await failure(db.open({ archiveKey: Buffer.alloc(32, 0xab).fill(0, 31) }))]
  t.doesNotMatch(inspect(objects, { depth: 8, showHidden: true, getters: true }), /ab ab ab|171,\s+171/)
})

test('nothing shows the secret of a mistyped URL', async function (t) {
  enterEmptyFolder(t)
  for (const url of ['firn://127.0.0.1&token=secret', 'firn://127.0.0.1/token=secret', 'firn://127.0.0.1;tokn=secret',
    'firn://ann:secret', 'firn://ann:secret/127.0.0.1', 'firn+unix:///socket&token=secret', 'firn+unix://ann:secret/socket',
    'firn://127.0.0.1/ann:secret', 'firn://127.0.0.1?keyspace=a;token=secret', 'firn://ann:a?keyspace=secret&@127.0.0.1?unknown=1',
    'frin://ann:secret@127.0.0.1', 'firn:/ann:secret@127.0.0.1', 'firn//127.0.0.1?token=secret', '"firn://ann:secret@127.0.0.1"']) {
    const db = new FirnLevel(url)
    const error = await failure(db.open())
    t.is(error.code, 'LEVEL_DATABASE_NOT_OPEN')
    t.doesNotMatch(inspect([db, db.location, error], { depth: 8, showHidden: true, getters: true }), /secret/, url)
  }
  for (const [given, shown] of [['firn://ann:secret@a,[::1]:1/?unknown=1', 'firn://a,[::1]:1/'], ['firn+unix:///socket?unknown=1', 'firn+unix:///socket'],
    ['firn://ann:se/cret@a/search?unknown=1', 'firn://a/search'],
    ['firn+unix:///socket?unknown=secret&keyspace=search', 'firn+unix:///socket?keyspace=search'],
    ['a:b@c', 'a:b@c'], [URL, URL]]) {
    const db = new FirnLevel(given)
    t.is(db.location, shown)
    await failure(db.close())
  }
})
