// SPDX-License-Identifier: Apache-2.0
//
// What the opaque types of firn/c.h are, and how results of C++ become those of C.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "firn/c.h"
#include "firn/database.h"

struct firn_error {
  int code;
  std::string text;
};
struct firn_value {
  std::variant<std::string, firn::PinnedValue> bytes;
  std::string_view view() const {
    const auto* pinned = std::get_if<firn::PinnedValue>(&bytes);
    return pinned != nullptr ? pinned->view() : std::string_view(std::get<std::string>(bytes));
  }
};
struct firn_options {
  firn::Options options;
  firn::KeyspaceOptions keyspace;
  firn::MergeOperators merge_operators;
};
struct firn_write_options {
  firn::WriteOptions options;
};
struct firn_resources {
  std::shared_ptr<firn::Resources> resources;
};
struct firn_database {
  firn::Database database;
};
struct firn_snapshot {
  firn::Snapshot snapshot;
};
struct firn_iterator {
  firn::Iterator iterator;
};
struct firn_batch {
  firn::WriteBatch batch;
};
struct firn_transaction {
  firn::Transaction transaction;
};
struct firn_bulk_load {
  firn::BulkLoad load;
};
struct firn_change_stream {
  firn::ChangeStream stream;
};

namespace firn::c {

inline std::string_view View(const char* data, std::size_t size) {
  return data == nullptr ? std::string_view() : std::string_view(data, size);
}
inline std::optional<std::string_view> End(const char* data, std::size_t size) {
  return data == nullptr ? std::nullopt : std::optional(std::string_view(data, size));
}
inline ScanOptions Range(const char* lower, std::size_t lower_size, const char* upper,
                         std::size_t upper_size, const firn_snapshot* snapshot = nullptr) {
  ScanOptions range;
  range.lower = View(lower, lower_size);
  range.upper = End(upper, upper_size);
  range.snapshot = snapshot == nullptr ? nullptr : &snapshot->snapshot;
  return range;
}

firn_error* ErrorOf(const Error& error);
template <typename T>
firn_error* ErrorOf(const Result<T>& result) {
  return result ? nullptr : ErrorOf(result.error());
}
// Puts what `make` makes of the value into `out`, or NULL.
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
inline WriteOptions Or(const firn_write_options* options) {
  return options == nullptr ? WriteOptions() : options->options;
}
firn_entry EntryOf(const BatchEntry& entry, std::uint64_t sequence);

}  // namespace firn::c
