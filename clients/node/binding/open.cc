// SPDX-License-Identifier: Apache-2.0
#include "open.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "archive.h"
#include "db/directory/location.h"
#include "firn/open_options.h"
#include "options.h"
#include "values.h"

namespace firn::node {
namespace {

Result<Opened> OpenedOf(Result<Database> database) {
  return database ? Result<Opened>(Opened{*std::move(database)}) : std::move(database).error();
}

Result<Opened> OpenedOf(Result<Reader> opened) {
  if (!opened) {
    return std::move(opened).error();
  }
  auto reader = std::make_shared<Reader>(*std::move(opened));
  return Opened{std::move(reader->database()), reader};
}

Result<void> CheckExistence(const Database& database, const std::string& name, bool must_exist,
                            bool must_be_new) {
  const Result<std::vector<std::string>> names = database.Keyspaces();
  if (!names) {
    return names.error();
  }
  const bool exists = std::ranges::find(*names, name) != names->end();
  if (must_exist && !exists) {
    return Error{ErrorCode::kNotFound, "keyspace \"" + name + "\" does not exist"};
  }
  if (must_be_new && exists) {
    return Error{ErrorCode::kAlreadyExists, "keyspace \"" + name + "\" already exists"};
  }
  return {};
}

}  // namespace

std::function<Result<Opened>()> OpenerOf(const std::string& location, const Napi::Object& given,
                                         MirrorWarnings& mirror_warnings) {
  OpenOptions options = OpenOptionsOf(given);
  if (IsClusterUrl(location)) {
    options.options().callbacks.event = mirror_warnings.Listener();
  }
  const bool is_reader = given.Get("reader").ToBoolean();
  const std::shared_ptr<ObjectStore> store = TakeStore(given.Get("archive"));
  if (store == nullptr) {
    return [=] {
      return is_reader ? OpenedOf(options.OpenReader(location)) : OpenedOf(options.Open(location));
    };
  }
  if (is_reader) {
    return [=] { return OpenedOf(options.OpenArchiveReader(store)); };
  }
  if (given.Get("at").IsObject()) {
    return [=, moment = MomentOf(given.Get("at").As<Napi::Object>())] {
      return OpenedOf(options.OpenArchiveAt(store, moment, location));
    };
  }
  return [=] { return OpenedOf(OpenOptions(options).SetArchiveStore(store).Open(location)); };
}

std::function<Result<Database>(const Database&)> KeyspaceOpenerOf(const std::string& name,
                                                                  const Napi::Object& given) {
  const KeyspaceOptions options = KeyspaceOptionsOf(given);
  const bool must_exist = !given.Get("createIfMissing").ToBoolean();
  const bool must_be_new = given.Get("errorIfExists").ToBoolean();
  return [=](const Database& database) {
    const Result<void> allowed = must_exist || must_be_new
                                     ? CheckExistence(database, name, must_exist, must_be_new)
                                     : Result<void>();
    return allowed ? database.Keyspace(name, options) : allowed.error();
  };
}

}  // namespace firn::node
