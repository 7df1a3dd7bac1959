// SPDX-License-Identifier: Apache-2.0
//
// The constructors of the classes that native code instantiates. Each thread has its own.
#pragma once

#include <napi.h>

namespace firn::node {

struct Classes {
  static Classes& Of(Napi::Env env) { return *env.GetInstanceData<Classes>(); }

  Napi::FunctionReference keyspace;
  Napi::FunctionReference scan;
  Napi::FunctionReference snapshot;
  Napi::FunctionReference transaction;
};

}  // namespace firn::node
