'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Copies arguments that are read after their call has returned, when the caller may have reused them.

const BOUNDS = ['gt', 'gte', 'lt', 'lte']
const ENTRY = ['key', 'value']

// Copies a Buffer or another view, with its type. Returns anything else as it is.
function copyBytes (value) {
  if (!ArrayBuffer.isView(value)) return value
  if (value instanceof DataView) return new DataView(value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength))
  return Uint8Array.prototype.slice.call(value) // A Buffer's own slice() does not copy.
}

// Copies a view, or one level of an array or a plain object. Instances of other classes may have private
// state, so they are shared.
function copyShallow (value) {
  if (Array.isArray(value)) return value.map(copyBytes)
  return value != null && Object.getPrototypeOf(value) === Object.prototype ? { ...value } : copyBytes(value)
}

// Returns the object with copies of the named properties, or itself if none of them needs one.
function copyProperties (object, names, copy = copyBytes) {
  let result = object
  for (const name of names) {
    const value = object?.[name]
    const copied = copy(value)
    if (!Object.is(copied, value)) result = { __proto__: Object.getPrototypeOf(object), ...result, [name]: copied }
  }
  return result
}

const copyBounds = options => copyProperties(options, BOUNDS)
const copyEntry = operation => copyProperties(operation, ENTRY)
const copyOperations = operations => operations.map(operation => copyEntry({ ...operation }))

module.exports = { BOUNDS, copyBytes, copyShallow, copyProperties, copyBounds, copyEntry, copyOperations }
