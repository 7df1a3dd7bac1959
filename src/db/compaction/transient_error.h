// SPDX-License-Identifier: Apache-2.0
//
// Tells which failures to read an input say nothing about the file.
#pragma once

#include <chrono>
#include "db/version/table_file.h"
#include "firn/result.h"

namespace firn {

// A lack of descriptors, or a failure of the archive's store. The job is retried later.
inline bool IsTransient(const Error& error) {
  return error.code == ErrorCode::kNoSpace || error.code == ErrorCode::kUnavailable;
}

// Compactions skip a table whose object stays missing or damaged, or they would stall all writes.
inline bool IsObjectOverdue(const TableFile& table) {
  return table.ObjectLostFor() > std::chrono::minutes(5);
}

inline bool IsTransient(const Error& error, const TableFile& table) {
  return IsTransient(error) && !IsObjectOverdue(table);
}

}  // namespace firn
