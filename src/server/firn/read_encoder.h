// SPDX-License-Identifier: Apache-2.0
//
// Encodes the results, the point and the read set of a v1::ReadResponse. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "db/read/cached_reads.h"
#include "firn/database.h"
#include "firn/v1/database.pb.h"

namespace firn::server {

class ReadEncoder {
 public:
  // `out` must be empty. The methods take the cluster's times, and encode the wall clock's.
  ReadEncoder(const v1::ReadRequest& request, std::uint64_t cluster_id, UnixTime wall_offset,
              std::string& out)
      : has_read_set_(!request.omit_read_set()),
        cluster_id_(cluster_id),
        wall_offset_(wall_offset),
        out_(out) {}

  int result_count() const { return result_count_; }
  bool has_rest() const { return has_rest_; }
  std::size_t size() const { return out_.size(); }
  void Reserve(std::size_t bytes) { out_.reserve(bytes); }

  // Adds the result and the check of a query for one key.
  void AddKeyResult(const v1::Query& query, const ValueView& read);
  void AddEstimate(const RangeEstimate& estimate);
  // Any other result consists of the entries since the previous result.
  void AddEntry(std::string_view key, const ValueView& read);
  void EndResult(std::uint64_t count, const v1::Span* rest = nullptr);
  void AddCheck(const v1::Span& span, std::uint64_t count);

  // Call last, with the state that was read.
  void Finish(std::uint64_t revision, UnixTime time);

 private:
  void CountResult();

  const bool has_read_set_;
  const std::uint64_t cluster_id_;
  const UnixTime wall_offset_;
  std::string& out_;
  std::string checks_;
  std::size_t result_start_ = 0;
  int result_count_ = 0;
  bool has_rest_ = false;
};

}  // namespace firn::server
