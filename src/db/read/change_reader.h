// SPDX-License-Identifier: Apache-2.0
//
// What a firn::ChangeStream refers to, in a directory or on a cluster.
#pragma once

#include <chrono>
#include <optional>

#include "firn/change_stream.h"
#include "format/expiry.h"

namespace firn::internal {

class ChangeReader {
 public:
  virtual ~ChangeReader() = default;

  Result<std::optional<Change>> Next() {
    write_time_.reset();
    Result<std::optional<Change>> change = ReadNext();
    if (!change) {
      write_time_.reset();
    }
    return change;
  }
  std::optional<std::chrono::system_clock::time_point> write_time() const { return write_time_; }

 protected:
  // For the merge, add or append that ReadNext is about to return.
  void SetOperandTimes(UnixTime written, std::optional<std::chrono::milliseconds> lifetime,
                       BatchEntry& entry) {
    write_time_ = TimePointOf(written);
    if (lifetime) {
      entry.expires = TimePointOf(EndAfter(written, *lifetime));
    }
  }

 private:
  virtual Result<std::optional<Change>> ReadNext() = 0;

  std::optional<std::chrono::system_clock::time_point> write_time_;
};

}  // namespace firn::internal
