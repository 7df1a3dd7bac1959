// SPDX-License-Identifier: Apache-2.0
//
// Turns a change into a firn.Change. Only the last step requires the GIL.
#pragma once

#include <array>
#include <cstddef>

#include "db/read/copied_change.h"
#include "values.h"

namespace firn::python {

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
