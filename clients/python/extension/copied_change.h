// SPDX-License-Identifier: Apache-2.0
//
// Turns a change into a firn.Change. Only the last step requires the GIL.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/change_stream.h"
#include "values.h"

namespace firn::python {

// A Change's views are invalidated by the next read, which another thread may issue.
struct CopiedChange {
  CopiedChange(const Change& change, const ChangeStream& stream)
      : sequence(change.sequence),
        kind(change.entry.kind),
        key(change.entry.key),
        value(change.entry.value),
        upper(change.entry.upper),
        expires(change.entry.expires),
        keyspace(change.entry.keyspace.value_or(std::string_view())),
        ends_batch(change.ends_batch),
        write_time(stream.write_time()) {}

  std::uint64_t sequence;
  BatchEntry::Kind kind;
  std::string key;
  std::string value;
  std::optional<std::string> upper;
  Expiry expires;
  std::string keyspace;
  bool ends_batch;
  std::optional<std::chrono::system_clock::time_point> write_time;
};

inline py::object ObjectOf(const CopiedChange& change) {
  // In the order of BatchEntry::Kind.
  constexpr std::array kKinds = {"put", "delete", "delete_range", "merge", "add", "append"};
  py::object object =
      Call(py::module_::import("firn.change").attr("Change"), change.sequence,
           kKinds.at(static_cast<std::size_t>(change.kind)), BytesOf(change.key),
           BytesOf(change.value), BytesOrNone(change.upper), UnixSecondsOf(change.expires),
           NameOf(change.keyspace), change.ends_batch);
  if (change.write_time) {
    object.attr("write_time") = UnixSecondsOf(change.write_time);
  }
  return object;
}

}  // namespace firn::python
