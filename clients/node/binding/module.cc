// SPDX-License-Identifier: Apache-2.0
//
// The module's exports. Only the package's JavaScript calls them, after checking all arguments.
#include <napi.h>

#include <memory>

#include "archive.h"
#include "bulk_load.h"
#include "changes.h"
#include "classes.h"
#include "database.h"
#include "directory.h"
#include "keyspace.h"
#include "options.h"
#include "scan.h"
#include "snapshot.h"
#include "transaction.h"

namespace firn::node {
namespace {

Napi::Object Init(Napi::Env env, Napi::Object exports) {
  auto classes = std::make_unique<Classes>();
  classes->dispatcher = Dispatcher::New(env);
  classes->bulk_load = Napi::Persistent(HeldBulkLoad::Define(env));
  classes->changes = Napi::Persistent(HeldChanges::Define(env));
  classes->keyspace = Napi::Persistent(HeldKeyspace::Define(env));
  classes->scan = Napi::Persistent(Scan::Define(env));
  classes->snapshot = Napi::Persistent(HeldSnapshot::Define(env));
  classes->transaction = Napi::Persistent(HeldTransaction::Define(env));
  env.SetInstanceData(classes.release());
  exports.Set("checkOptions", Napi::Function::New(env, CheckGivenOptions));
  exports.Set("newResources", Napi::Function::New(env, NewResources));
  exports.Set("optionNames", OptionNames(env));
  DefineArchive(env, exports);
  DefineDirectory(env, exports);
  DefineDatabase(env, exports);
  return exports;
}

}  // namespace
}  // namespace firn::node

using firn::node::Init;
NODE_API_MODULE(firn, Init)
