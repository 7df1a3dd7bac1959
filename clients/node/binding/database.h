// SPDX-License-Identifier: Apache-2.0
//
// What concerns a whole database: opening and closing, its keyspaces, backups and status.
#pragma once

#include <napi.h>

namespace firn::node {

// Adds the class Database.
void DefineDatabase(Napi::Env env, Napi::Object& exports);

}  // namespace firn::node
