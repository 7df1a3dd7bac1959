'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Keeps transactions away from methods that a subclass or a plugin has overridden. Such a method may
// drop the option that names the transaction, or cache an uncommitted value. Bypassing it is no
// safer, because it may encrypt or validate.

const ModuleError = require('module-error')

const OPERATIONS = ['get', 'getMany', 'has', 'hasMany', 'iterator', 'keys', 'values', 'put', 'del', 'batch', 'clear']
const METHODS = [...OPERATIONS, ...OPERATIONS.map(name => `_${name}`), 'emit']

const originals = new Set()

// Call it when the class is defined, before a plugin can patch the prototype.
function recordOriginals ({ prototype }) {
  for (const name of METHODS) originals.add(prototype[name])
}

// A sublevel forwards its operations to its parents.
function checkNoOverrides (level, user = 'A transaction') {
  for (; level != null; level = level.parent) {
    for (const name of METHODS) {
      if (originals.has(level[name])) continue
      throw new ModuleError(`${user} cannot use a level whose ${name}() is overridden by a subclass or a plugin: ` +
        'use hooks, events or encodings instead', { code: 'LEVEL_NOT_SUPPORTED' })
    }
  }
}

// For the writes that no hook can see. Skipping one could leave an index stale.
function checkNoHooks (level, user) {
  for (; level != null; level = level.parent) {
    if (level.hooks.prewrite.noop) continue
    throw new ModuleError(`${user} cannot use a level that has a prewrite hook: use put(), in a transaction if it needs the old value`, {
      code: 'LEVEL_NOT_SUPPORTED'
    })
  }
}

module.exports = { recordOriginals, checkNoHooks, checkNoOverrides }
