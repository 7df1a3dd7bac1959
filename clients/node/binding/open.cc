// SPDX-License-Identifier: Apache-2.0
#include "open.h"

#include <utility>

#include "archive.h"
#include "firn/open_options.h"
#include "open_store.h"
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

}  // namespace

std::function<Result<Opened>()> OpenerOf(const std::string& location, const Napi::Object& given) {
  const OpenOptions options = OpenOptionsOf(given);
  const bool is_reader = given.Get("reader").ToBoolean();
  if (!given.Get("archive").IsString()) {
    return [=] {
      return is_reader ? OpenedOf(options.OpenReader(location)) : OpenedOf(options.Open(location));
    };
  }
  const StoreAddress address = StoreAddressOf(given.Get("archive"), given);
  if (is_reader) {
    return [=] {
      const auto store = OpenStore(address);
      return store ? OpenedOf(options.OpenArchiveReader(*store)) : store.error();
    };
  }
  if (given.Get("at").IsObject()) {
    return [=, moment = MomentOf(given.Get("at").As<Napi::Object>())] {
      const auto store = OpenStore(address);
      return store ? OpenedOf(options.OpenArchiveAt(*store, moment, location)) : store.error();
    };
  }
  return [=] { return OpenedOf(OpenArchived(location, options, address)); };
}

}  // namespace firn::node
