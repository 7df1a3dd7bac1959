// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/comment_lines.h"

namespace firn::transfer {

std::string_view CommentMarkerOf(std::string_view line, const InputOptions& options) {
  // Two dashes without a space may be the rule of an SQL shell.
  for (const std::string_view marker : {"#", "//", "%", "-- "}) {
    if (!options.comment && !options.is_dump() && line.starts_with(marker)) {
      return marker;
    }
  }
  return "";
}

bool LooksLikeProseComment(std::string_view line, const InputOptions& options) {
  const std::string_view marker = CommentMarkerOf(line, options);
  return (marker == "#" || marker == "//") &&
         line.substr(marker.size()).find_first_of(" #/\r\n") == 0;
}

std::string AdviceOnComments(std::string_view marker) {
  return "if lines that begin with " + Quoted(marker) + " are comments, add --comment '" +
         std::string(marker) + "'";
}

}  // namespace firn::transfer
