// SPDX-License-Identifier: Apache-2.0
//
// Reads testdata/failures.txt, the table of failures that all clients share.
#pragma once

#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "base/check.h"
#include "client/calls/transport.h"
#include "golden/golden.h"

namespace firn::client {

struct FailureCase {
  std::string row;
  Attempt attempt;
  bool is_rejection_by_log;
  rpc::Cause cause;  // Even if the attempt does not carry it.
  std::string retry;
  std::string failure;
};

inline rpc::RpcCode ParseStatusName(const std::string& name) {
  std::istringstream names(
      "OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS "
      "PERMISSION_DENIED RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED "
      "INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED");
  int code = 0;
  for (std::string each; names >> each && each != name;) {
    ++code;
  }
  FIRN_CHECK(!names.fail());
  return static_cast<rpc::RpcCode>(code);
}

inline std::vector<FailureCase> ReadFailureCases() {
  constexpr const char* kMisleadingText =
      "the request has more than \"cannot create a keyspace\" (ulimit -n)";
  std::vector<FailureCase> cases;
  std::ifstream table(golden::SourcePath("src/client/calls/testdata/failures.txt"));
  for (std::string row; std::getline(table, row);) {
    if (row.starts_with('#')) {
      continue;
    }
    std::vector<std::string> cells;
    std::istringstream in(row + " ");
    for (std::string cell; std::getline(in, cell, '|');) {
      cell.erase(cell.find_last_not_of(' ') + 1);
      cells.push_back(cell.erase(0, cell.find_first_not_of(' ')));
    }
    FIRN_CHECK(cells.size() == 7);
    const ErrorDetail detail = ReadErrorDetail({{"firn-reason", cells[1]},
                                                {"firn-cause", "CAUSE_" + cells[2]},
                                                {"firn-effect", "EFFECT_" + cells[3]}});
    FailureCase each{row,
                     {.code = ParseStatusName(cells[0]), .text = kMisleadingText, .detail = detail},
                     cells[3] == "NEVER_APPLIED",
                     detail.cause,
                     cells[4],
                     cells[5]};
    cases.push_back(each);
    if (!cells[6].empty()) {
      each.row += " (by its text)";
      each.attempt.text = cells[6];
      each.attempt.detail = {.reason = detail.reason};
      cases.push_back(each);
    }
  }
  FIRN_CHECK(!cases.empty());
  return cases;
}

}  // namespace firn::client
