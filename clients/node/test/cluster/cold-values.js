'use strict'
// The server cannot reach its archive, which alone has the value of FIRN_COLD_KEY.

const { setImmediate: nextTurn } = require('timers/promises')
const test = require('tape')
const { FirnLevel } = require('../..')

const { FIRN_URL, FIRN_COLD_KEY } = process.env

// Starts again if the timeout has cut an attempt short, which leaves its outcome unknown.
async function codesOf (startWrites) {
  const codes = (await Promise.allSettled(await startWrites())).map(({ reason }) => reason?.code)
  return codes.includes('FIRN_UNKNOWN_OUTCOME') ? codesOf(startWrites) : codes
}

test('an add to a cold value fails no other write', async function (t) {
  const db = new FirnLevel(FIRN_URL)
  t.teardown(() => db.close())
  await db.put('gone', '1')

  const joined = () => [
    db.put('warm', '1'), db.add('warm', 1), db.add(FIRN_COLD_KEY, 1), db.put('a', '2'), db.append('a', '0'),
    db.increment(FIRN_COLD_KEY), db.increment('warm'), db.del('gone')
  ]
  const [ok, refused] = [undefined, 'FIRN_UNAVAILABLE']
  t.same(await codesOf(joined), [ok, ok, refused, ok, ok, refused, ok, ok])
  t.same(await db.getMany(['a', 'warm', 'gone']), ['20', '3', undefined])

  async function queued () {
    const increment = db.increment(FIRN_COLD_KEY)
    await nextTurn()
    await nextTurn()
    return [increment, db.put('a', '3')]
  }
  t.same(await codesOf(queued), [refused, ok])
})
