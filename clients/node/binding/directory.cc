// SPDX-License-Identifier: Apache-2.0
#include "directory.h"

#include <filesystem>
#include <memory>
#include <system_error>

#include "db/directory/location.h"
#include "env/posix_file_system.h"
#include "env/url.h"
#include "firn/database.h"
#include "values.h"
#include "work_queue.h"

namespace firn::node {
namespace {

// Resolves to a warning, or to undefined.
Napi::Value CheckLocation(const Napi::CallbackInfo& info) {  // location, whether it may be created
  return WorkQueue::New({})->AddWithValue(
      info.Env(),
      [location = BytesOf(info[0]), may_create = info[1].ToBoolean().Value()] {
        return CheckDatabaseLocation(location, may_create);
      },
      ValueConverter(true));
}

Napi::Value NamesCluster(const Napi::CallbackInfo& info) {  // location
  return Napi::Boolean::New(info.Env(), IsClusterUrl(BytesOf(info[0])));
}

Napi::Value CheckLocalPath(const Napi::CallbackInfo& info) {  // path
  return WorkQueue::New({})->AddBlocking(
      info.Env(), [path = BytesOf(info[0])] { return RequireLocalPath(*PosixFileSystem(), path); });
}

// Also creates its parents, but only the folder is private. Resolves to whether it exists.
Napi::Value TryCreateFolder(const Napi::CallbackInfo& info) {  // path
  return WorkQueue::New({})->AddWithValue(
      info.Env(),
      [path = BytesOf(info[0])] {
        namespace fs = std::filesystem;
        std::error_code error;
        if (fs::create_directories(path, error)) {
          std::error_code ignored;  // Some file systems have no modes.
          fs::permissions(path, fs::perms::group_all | fs::perms::others_all,
                          fs::perm_options::remove, ignored);
        }
        return Result<bool>(!error);
      },
      [](Napi::Env env, bool exists) { return Napi::Boolean::New(env, exists); });
}

// As in classic-level, destroying a missing database succeeds.
Napi::Value Destroy(const Napi::CallbackInfo& info) {  // directory
  return WorkQueue::New({})->AddBlocking(info.Env(), [directory = BytesOf(info[0])] {
    const Result<void> destroyed = Database::Destroy(directory);
    return destroyed || destroyed.error().code == ErrorCode::kNotFound ? Result<void>() : destroyed;
  });
}

Napi::Value RestoreBackup(const Napi::CallbackInfo& info) {  // backup, directory
  return WorkQueue::New({})->AddBlocking(info.Env(),
                                         [backup = BytesOf(info[0]), directory = BytesOf(info[1])] {
                                           return Database::Restore(backup, directory);
                                         });
}

}  // namespace

void DefineDirectory(Napi::Env env, Napi::Object& exports) {
  exports.Set("checkLocation", Napi::Function::New(env, CheckLocation));
  exports.Set("checkLocalPath", Napi::Function::New(env, CheckLocalPath));
  exports.Set("isClusterUrl", Napi::Function::New(env, NamesCluster));
  exports.Set("tryCreateFolder", Napi::Function::New(env, TryCreateFolder));
  exports.Set("destroy", Napi::Function::New(env, Destroy));
  exports.Set("restore", Napi::Function::New(env, RestoreBackup));
}

}  // namespace firn::node
