'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// A mirror answers reads without I/O, so a loop that awaits them would starve the event loop. After a
// millisecond, their results therefore wait for its next turn.

// Fake timers replace the globals, but not these.
const { performance } = require('perf_hooks')
const { setImmediate } = require('timers')
const { kDatabase, kHasMirror } = require('./internal')

const TURN_MILLISECONDS = 1

let nextTurn
let turnEndsAt

function inTurn (result) {
  if (nextTurn === undefined) {
    turnEndsAt = performance.now() + TURN_MILLISECONDS
    nextTurn = new Promise(resolve => setImmediate(() => {
      nextTurn = undefined
      resolve()
    }))
  }
  return performance.now() < turnEndsAt ? result : nextTurn.then(() => result)
}

// Takes the result of a native read. It is a promise, unless a mirror has answered during the call.
function paced (level, result) {
  if (!level[kDatabase][kHasMirror]) return result
  return typeof result?.then === 'function' ? result.then(inTurn) : inTurn(result)
}

module.exports = { paced }
