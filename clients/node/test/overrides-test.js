'use strict'
// A transaction neither calls nor bypasses a method that a subclass or a plugin has overridden.

const test = require('tape')
const { FirnLevel } = require('..')
const { newPath, newDatabase, failure, codeOf, contents } = require('./helpers')

const USES = [view => view.get('k'), view => view.getMany(['k']), view => view.has('k'), view => view.hasMany(['k']),
  view => view.iterator(), view => view.keys(), view => view.values(), view => view.put('k', ''), view => view.del('k'),
  view => view.clear()]

test("a transaction refuses a subclass's override, also through a sublevel", async function (t) {
  for (const name of ['get', 'put', 'batch', 'iterator', '_get', '_put', 'emit']) {
    const db = new (class extends FirnLevel {
      [name] (...args) { return super[name](...args) }
    })(newPath())
    for (const level of [db, db.sublevel('a').sublevel('b')]) {
      const codes = await Promise.all(USES.map(use => codeOf(db.transact(transaction => use(transaction.keyspace(level))))))
      t.same(codes, USES.map(() => 'LEVEL_NOT_SUPPORTED'), name)
    }
    t.same(await contents(db), {})
    await db.close()
  }
})

test("a plugin's override fails the commit, even if it is added late", async function (t) {
  const db = newDatabase(t)
  const [sublevel, users] = [db.sublevel('a'), await db.keyspace('users')]
  for (const [level, patched] of [[db, db], [sublevel, sublevel], [users, users], [db, FirnLevel.prototype]]) {
    const transaction = await db.transaction()
    const view = transaction.keyspace(level)
    await view.put('before', '')
    patched.put = async () => t.fail('the override was called')
    view.put('k', '')
    delete patched.put
    t.match((await failure(transaction.commit())).message, /put\(\) is overridden.*hooks, events or encodings/)
    t.same(await contents(level), {})
  }
})

test('a subclass that only adds methods has transactions', async function (t) {
  const db = new (class extends FirnLevel {
    touch (key) { return this.transact(transaction => transaction.put(key, '')) }
  })(newPath())
  await db.touch('k')
  t.same(await contents(db), { k: '' })
  await db.close()
})
