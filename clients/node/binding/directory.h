// SPDX-License-Identifier: Apache-2.0
//
// The functions on directories that need no open database.
#pragma once

#include <napi.h>

namespace firn::node {

// Adds restore, destroy, and the checks of a path.
void DefineDirectory(Napi::Env env, Napi::Object& exports);

}  // namespace firn::node
