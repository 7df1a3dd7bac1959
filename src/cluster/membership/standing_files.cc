// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/standing_files.h"

#include "cluster/membership/name_value_lines.h"
#include "cluster/takeover/member_folder.h"

namespace firn::cluster {

std::string Encode(const FirstStart& start) {
  return "list " + start.list + "\njoin " + start.join + "\npeer " + start.peer_address + "\n";
}

std::optional<FirstStart> DecodeFirstStart(std::string_view text) {
  auto values = ParseNameValueLines(text);
  if (!values.contains("list") || !values.contains("join") || !values.contains("peer")) {
    return std::nullopt;
  }
  return FirstStart{values["list"], values["join"], values["peer"]};
}

Error FenceError(const std::string& why, const std::string& data, bool uses_peer_urls) {
  return {ErrorCode::kConflict,
          "this node has stopped for good: " + why + "; its data is intact: to read it, run " +
              "`firn recover " + data +
              " --to NEW` and serve NEW at other addresses; if the other nodes have the right "
              "data, make " +
              "this host a new member: move the contents of " + FolderToDiscard(data) + " away" +
              (uses_peer_urls ? " and add the member again"
                              : " and start it with --join and --bootstrap majority")};
}

}  // namespace firn::cluster
