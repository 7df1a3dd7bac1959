// SPDX-License-Identifier: Apache-2.0
//
// Recognizes lines of a table that may be comments, in order to advise --comment. Only that flag
// makes the load skip them, because a row may begin with the same characters, as "#ff0000" does.
#pragma once

#include <string>
#include <string_view>

#include "cli/transfer/input_options.h"

namespace firn::transfer {

// The usual marker of comments that `line` starts with, or "". Always "" if --comment is given,
// and in a dump, which has no comments.
std::string_view CommentMarkerOf(std::string_view line, const InputOptions& options);

// Whether `line` looks like a comment even if it is a valid row: "# note", but not "#42".
bool LooksLikeProseComment(std::string_view line, const InputOptions& options);

// "if lines that begin with "#" are comments, add --comment '#'"
std::string AdviceOnComments(std::string_view marker);

}  // namespace firn::transfer
