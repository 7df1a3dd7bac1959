// SPDX-License-Identifier: Apache-2.0
//
// Builds and updates elements. Every string becomes a text node, never markup.
import { visible } from './format.js'

export const get = id => document.getElementById(id)

// `style` is set through the object model, which the Content-Security-Policy allows.
function build (node, { style = {}, ...attributes }, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, visible(String(value)))
  Object.assign(node.style, style)
  node.append(...children.map(child => typeof child === 'string' ? visible(child) : child))
  return node
}
export const element = (tag, attributes, ...children) => build(document.createElement(tag), attributes, children)
export const shape = (tag, attributes, ...children) =>
  build(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children)
export const span = (className, ...children) => element('span', { class: className }, ...children)
export const row = (cells, attributes = {}) => element('tr', attributes, ...cells.map(cell => element('td', {}, cell)))
export const withCode = text => text.split('`').map((part, i) => i % 2 ? element('code', {}, part) : part)

// `parts` are shares from 0 to 1. Those after the first are paler.
export const gauge = (label, ...parts) => element('span', { class: 'gauge', role: 'img', 'aria-label': label },
  ...parts.map(share => element('i', { style: { width: `${100 * share}%` } })))

function copyAttributes (from, to) {
  for (const name of to.getAttributeNames()) if (!from.hasAttribute(name)) to.removeAttribute(name)
  for (const { name, value } of from.attributes) {
    if (to.getAttribute(name) === value) continue
    if (name === 'style') to.style.cssText = from.style.cssText
    else to.setAttribute(name, value)
  }
}

// Reuses nodes, so that focus and selection survive and screen readers do not repeat themselves.
function patch (parent, children) {
  children.forEach((child, i) => {
    const old = parent.childNodes[i]
    if (!old) {
      parent.append(child)
    } else if (old.nodeName !== child.nodeName) {
      old.replaceWith(child)
    } else if (old.nodeType === old.TEXT_NODE) {
      if (old.data !== child.data) old.data = child.data
    } else {
      copyAttributes(child, old)
      patch(old, [...child.childNodes])
    }
  })
  while (parent.childNodes.length > children.length) parent.lastChild.remove()
}
export const set = (id, ...children) => patch(get(id), [...element('div', {}, ...children).childNodes])
