// SPDX-License-Identifier: Apache-2.0
//
// Converts a JavaScript object to options. Names are those of the table of options in camel case,
// and durations are milliseconds. lib/option-names.js checks the other names.
#pragma once

#include <napi.h>

#include "firn/open_options.h"
#include "open_store.h"

namespace firn::node {

// These throw if an option cannot hold its value.
OpenOptions OpenOptionsOf(const Napi::Object& given);
KeyspaceOptions KeyspaceOptionsOf(const Napi::Object& given);

// Takes { memoryBudgetBytes, backgroundThreads }. Returns a handle for the option `resources`.
Napi::Value NewResources(const Napi::CallbackInfo& info);

// The names of the options in the table.
Napi::Array OptionNames(Napi::Env env);

// Throws like OpenOptionsOf for its argument. Returns whether one of the options needs an archive.
Napi::Value CheckGivenOptions(const Napi::CallbackInfo& info);

// The archive at `url`, with the key that the options name. Throws a TypeError.
StoreAddress StoreAddressOf(const Napi::Value& url, const Napi::Object& given);

}  // namespace firn::node
