// SPDX-License-Identifier: Apache-2.0
//
// The archive's moments and reports, and the functions that need no open database. lib/database.js
// has checked the types of all arguments.
#pragma once

#include <napi.h>

#include <memory>

#include "firn/archive.h"
#include "firn/object_store.h"

namespace firn::node {

// Empties a handle from `openStore`, so that the store does not wait for garbage collection.
// Returns null for undefined.
std::shared_ptr<ObjectStore> TakeStore(const Napi::Value& handle);

// Converts { time, sequence }, with the time in milliseconds since 1970.
Moment MomentOf(const Napi::Object& given);
Napi::Object ReportOf(Napi::Env env, const ArchiveStatus& status);

// Adds openStore, listArchive, verifyArchive, restoreArchive and rotateArchiveKey.
void DefineArchive(Napi::Env env, Napi::Object& exports);

}  // namespace firn::node
