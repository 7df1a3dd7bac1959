// SPDX-License-Identifier: Apache-2.0
//
// The types behind the handles of firn/c.h that several files use, and conversions to them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "firn/archive.h"
#include "firn/c.h"
#include "firn/database.h"
#include "firn/open_options.h"
#include "firn/reader.h"

struct firn_error {
  int code;
  std::string text;
  std::string write_id{};
};
struct firn_value {
  std::variant<std::string, firn::PinnedValue> bytes;
  std::string_view view() const {
    const auto* pinned = std::get_if<firn::PinnedValue>(&bytes);
    return pinned != nullptr ? pinned->view() : std::string_view(std::get<std::string>(bytes));
  }
};
struct firn_options {
  firn::OpenOptions open;
  firn::KeyspaceOptions keyspace;
};
struct firn_write_options {
  firn::WriteOptions options;
};
struct firn_database {
  firn::Database database;
  std::shared_ptr<firn::Reader> reader{};  // Set for a reader and its keyspaces.
};
struct firn_store {
  std::shared_ptr<firn::ObjectStore> store;
};

namespace firn::c {

// C error codes start at 1.
inline firn_error* ErrorOf(const Error& error) {
  return new firn_error{static_cast<int>(error.code) + 1, error.Describe(), WriteIdOf(error)};
}
template <typename T>
firn_error* ErrorOf(const Result<T>& result) {
  return result ? nullptr : ErrorOf(result.error());
}
// Sets `*out` to make(value), or to NULL on error.
template <typename T, typename Out, typename Make>
firn_error* Give(Result<T> result, Out** out, Make&& make) {
  *out = nullptr;
  if (!result) {
    return ErrorOf(result.error());
  }
  *out = make(*std::move(result));
  return nullptr;
}

inline firn_value* ValueOf(std::string bytes) { return new firn_value{std::move(bytes)}; }
inline firn_store* StoreOf(std::shared_ptr<ObjectStore> store) {
  return new firn_store{std::move(store)};
}
inline firn_database* HandleOfDatabase(Database opened) {
  return new firn_database{std::move(opened)};
}
inline firn_database* HandleOfReader(Reader opened) {
  auto reader = std::make_shared<Reader>(std::move(opened));
  return new firn_database{std::move(reader->database()), reader};
}

inline std::string_view View(const char* data, std::size_t size) {
  return data == nullptr ? std::string_view() : std::string_view(data, size);
}
inline OpenOptions OrDefaults(const firn_options* options) {
  return options == nullptr ? OpenOptions() : options->open;
}
// Saturates, so that FIRN_NEVER_EXPIRES becomes kNeverExpires.
inline std::chrono::milliseconds Milliseconds(std::uint64_t count) {
  return std::chrono::milliseconds(std::min<std::uint64_t>(count, INT64_MAX));
}

}  // namespace firn::c
