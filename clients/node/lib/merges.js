'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// add(), increment() and append(). abstract-level knows only puts and deletes, so a merge passes through
// it as a marked put, and gets its own type back for the native module and for events.

const { copyBytes } = require('./copies')
const { invalidArgument } = require('./internal')
const { checkNoHooks, checkNoOverrides } = require('./overrides')
const { checkString } = require('./text')

const kMerge = Symbol('merge')
// An increment is an add with this callback, because abstract-level drops the result of a batch.
const kOnSum = Symbol('onSum')

const isMerge = operation => operation?.type === 'add' || operation?.type === 'append'

function toOperand ({ type, value }, method) {
  if (type === 'append') {
    if (typeof value === 'string' || value instanceof Uint8Array) return copyBytes(checkString(value))
    throw invalidArgument('append() takes a string or a Uint8Array')
  }
  if (Number.isSafeInteger(value) || (typeof value === 'bigint' && BigInt.asIntN(64, value) === value)) return BigInt(value)
  throw invalidArgument(`${method} takes a safe integer, or a bigint that fits in 64 bits with its sign`)
}

// A hook or an overridden method would take the merge for a put.
function markMerge (level, operation) {
  if (!isMerge(operation)) return operation
  const { type } = operation
  const method = operation[kOnSum] ? 'increment()' : `${type}()`
  checkNoHooks(level, method)
  checkNoOverrides(level, method)
  return { ...operation, type: 'put', value: '', valueEncoding: 'utf8', [kMerge]: { type, value: toOperand(operation, method) } }
}

function unmarkMerge (operation) {
  if (operation[kMerge] === undefined) return operation
  const { [kMerge]: merge, [kOnSum]: onSum, valueEncoding, encodedValue, ...rest } = operation
  return { ...rest, ...merge }
}

module.exports = { kOnSum, isMerge, markMerge, unmarkMerge }
