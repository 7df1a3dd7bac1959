// SPDX-License-Identifier: Apache-2.0
#include "open.h"

#include <cstddef>
#include <utility>

#include "archive.h"
#include "firn/archive_reader.h"
#include "open_store.h"
#include "values.h"

namespace firn::node {
namespace {

Options OptionsOf(const Napi::Object& given) {
  Options options;
  options.create_if_missing = given.Get("createIfMissing").ToBoolean();
  options.error_if_exists = given.Get("errorIfExists").ToBoolean();
  if (given.Get("compression").IsBoolean() && !given.Get("compression").ToBoolean()) {
    options.compression = Compression::kNone;
  }
  if (given.Get("memoryBudgetBytes").IsNumber()) {
    options.memory_budget_bytes =
        static_cast<std::size_t>(given.Get("memoryBudgetBytes").ToNumber().Int64Value());
  }
  if (given.Get("writeBufferSize").IsNumber()) {
    options.memtable_bytes =
        static_cast<std::size_t>(given.Get("writeBufferSize").ToNumber().Int64Value());
  }
  if (const Napi::Value threads = given.Get("backgroundThreads"); threads.IsNumber()) {
    options.background_threads = threads.ToNumber().Uint32Value();
    if (options.background_threads != threads.ToNumber().DoubleValue()) {
      throw ErrorOf(given.Env(), {ErrorCode::kInvalidArgument,
                                  "option backgroundThreads is " + threads.ToString().Utf8Value() +
                                      ", must be an integer in the range 0 to 1024"});
    }
  }
  return options;
}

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
  const Options options = OptionsOf(given);
  const bool is_reader = given.Get("reader").ToBoolean();
  ReaderOptions reader;
  ReadDuration(given.Get("pollInterval"), reader.poll_interval);
  if (!given.Get("archive").IsString()) {
    return [=] {
      return is_reader ? OpenedOf(Reader::Open(location, options, reader))
                       : OpenedOf(Database::Open(location, options));
    };
  }
  const std::string url = BytesOf(given.Get("archive"));
  if (is_reader) {
    ArchiveReaderOptions following{.cache_directory = location};
    ReadDuration(given.Get("pollInterval"), following.poll_interval);
    ReadCount(given.Get("localBytesMax"), following.cache_bytes);
    return [=] {
      const auto store = OpenStore(url);
      return store ? OpenedOf(OpenArchiveReader(*store, options, following)) : store.error();
    };
  }
  if (given.Get("at").IsObject()) {
    return [=, moment = MomentOf(given.Get("at").As<Napi::Object>())] {
      const auto store = OpenStore(url);
      return store ? OpenedOf(OpenArchiveAt(*store, moment, location, options)) : store.error();
    };
  }
  return [=, archive = ArchiveOptionsOf(given)] {
    return OpenedOf(OpenArchived(location, options, url, archive));
  };
}

}  // namespace firn::node
