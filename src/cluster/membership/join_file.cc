// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/join_file.h"

#include <optional>
#include <utility>

#include "base/text/hex.h"
#include "cluster/membership/name_value_lines.h"
#include "replica/node/node_directory.h"
#include "replica/types/identity.h"

namespace firn::cluster {

Result<std::optional<JoinAttempt>> ReadJoinFile(FileSystem& files, const std::string& directory) {
  const std::string path = JoinPath(directory, kJoinFileName);
  const Result<std::string> text = ReadWholeFile(files, path);
  if (!text) {
    if (text.error().code == ErrorCode::kNotFound) {
      return std::optional<JoinAttempt>();
    }
    return text.error();
  }
  auto values = ParseNameValueLines(*text);
  JoinAttempt attempt{.directory = 0,
                      .join_list = values["through"],
                      .client_address = values["client"],
                      .peer_address = values["peer"],
                      .defers_to = values["defers-to"],
                      .provisional_list = values["provisional"]};
  attempt.directory = text::ParseHexNumber(values["directory"]).value_or(0);
  if (attempt.directory == 0 || attempt.join_list.empty() || attempt.client_address.empty() ||
      attempt.peer_address.empty()) {
    return Error{ErrorCode::kCorruption,
                 path + ": invalid join state; delete the data directory and join again"};
  }
  return std::optional(std::move(attempt));
}

Member JoinAttempt::member() const { return {FormatId(directory), peer_address, client_address}; }

std::string Encode(const JoinAttempt& attempt) {
  return "directory " + FormatId(attempt.directory) + "\nthrough " + attempt.join_list +
         "\nclient " + attempt.client_address + "\npeer " + attempt.peer_address +
         (attempt.defers_to.empty() ? "" : "\ndefers-to " + attempt.defers_to) +
         (attempt.provisional_list.empty() ? "" : "\nprovisional " + attempt.provisional_list) +
         "\n";
}

}  // namespace firn::cluster
