'use strict'
// Checkpoints, backups and read-only databases.

const fs = require('fs')
const path = require('path')
const test = require('tape')
const { FirnLevel } = require('..')
const { newPath, newDatabase, failure, codeOf } = require('./helpers')

async function readUser (location) {
  const db = new FirnLevel(location, { readOnly: true })
  const value = await (await db.keyspace('users')).get('k')
  await db.close()
  return value
}

test('checkpoints and backups keep the state of their time', async function (t) {
  const db = newDatabase(t)
  const users = await db.keyspace('users')
  const [checkpoint, folder, restored] = [newPath(), newPath(), newPath()]
  await users.put('k', 'first')
  await db.checkpoint(checkpoint)
  const first = await db.backup(folder)
  await users.put('k', 'second')
  t.is(await codeOf(db.checkpoint(checkpoint)), 'FIRN_ALREADY_EXISTS')
  const [second] = await Promise.all([db.backup(folder), db.close()])
  await FirnLevel.restore(first, restored)
  t.same(await Promise.all([checkpoint, restored, second].map(readUser)), ['first', 'first', 'second'])
  t.is(await codeOf(FirnLevel.restore(second, restored)), 'FIRN_ALREADY_EXISTS')
  t.is(await codeOf(FirnLevel.restore(newPath(), newPath())), 'FIRN_NOT_FOUND')
  t.is(await codeOf(db.backup(folder)), 'LEVEL_DATABASE_NOT_OPEN')
  t.match((await failure(db.backup())).message, /'folder' must be/)
})

test('verify names a damaged table', async function (t) {
  const db = newDatabase(t)
  await db.put('a', '1')
  await db.compactRange('a', 'b')
  t.ok(await db.verify() > 0)
  await db.close()
  const table = fs.readdirSync(db.location).find(name => name.endsWith('.sst'))
  fs.writeFileSync(path.join(db.location, table), 'damage', { flag: 'r+' })
  await db.open({ readOnly: true })
  const error = await failure(db.verify())
  t.same([error.code, error.message.includes(table)], ['LEVEL_CORRUPTION', true])
})

test('a read-only database serves reads and changes no file', async function (t) {
  const db = newDatabase(t)
  await (await db.keyspace('users')).put('k', 'v')
  await db.close()
  const files = () => fs.readdirSync(db.location).map(name => [name, fs.statSync(path.join(db.location, name)).mtimeMs])
  const before = files()
  await db.open({ readOnly: true })
  const users = await db.keyspace('users')
  t.is(await users.transact(transaction => transaction.get('k')), 'v')
  for (const write of [() => db.put('k', ''), () => users.del('k'), () => users.clear(), () => db.dropKeyspace('users'),
    () => users.transact(transaction => transaction.del('k')), () => db.keyspace('users', { expireAfter: 1 })]) {
    t.is(await codeOf(write), 'LEVEL_READONLY', String(write))
  }
  t.is(await codeOf(db.keyspace('missing')), 'FIRN_NOT_FOUND')
  await db.close()
  t.same(files(), before)
  const missing = newDatabase(t, { readOnly: true })
  t.same([(await failure(missing.get('k'))).cause.code, fs.existsSync(missing.location)], ['FIRN_NOT_FOUND', false])
})

test('a moment of an archive can be opened again, and leaves no files', async function (t) {
  const archive = newPath()
  const db = newDatabase(t, { archive })
  await db.put('k', 'v')
  await db.close()
  const past = newDatabase(t, { archive, at: {} })
  for (let i = 0; i < 2; i++) {
    await past.open()
    t.is(await past.get('k'), 'v')
    await past.close()
    t.same(fs.readdirSync(past.location), [])
  }
})
