// SPDX-License-Identifier: Apache-2.0
//
// The constructors of the classes that native code instantiates, and the dispatcher. Each thread
// has its own.
#pragma once

#include <napi.h>

#include <memory>

#include "dispatcher.h"

namespace firn::node {

struct Classes {
  static Classes& Of(Napi::Env env) { return *env.GetInstanceData<Classes>(); }

  std::shared_ptr<Dispatcher> dispatcher;
  Napi::FunctionReference bulk_load;
  Napi::FunctionReference changes;
  Napi::FunctionReference keyspace;
  Napi::FunctionReference scan;
  Napi::FunctionReference snapshot;
  Napi::FunctionReference transaction;
};

}  // namespace firn::node
