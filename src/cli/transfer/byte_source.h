// SPDX-License-Identifier: Apache-2.0
//
// Streams of bytes, and the filters that turn a saved file into UTF-8. Malformed input is
// kInvalidArgument, and comes after all the bytes that precede it.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>

#include "firn/result.h"

namespace firn::transfer {

// Fills the start of `out` and returns the length, which is 0 only at the end.
using ByteSource = std::function<Result<std::size_t>(std::span<char> out)>;

// Decompresses gzip and zstd. Rejects other well-known binary formats with advice, and a window of
// zstd that exceeds both `memory_bytes` and zstd's own default limit.
Result<ByteSource> Decompressed(ByteSource source, std::size_t memory_bytes);

// Converts from the encoding that a byte order mark names, or else from `encoding` (a name that
// iconv knows; empty is UTF-8). Drops the mark. Does not validate input that is in UTF-8
// already. Read at least four bytes at a time.
Result<ByteSource> AsUtf8(ByteSource source, const std::string& encoding);

}  // namespace firn::transfer
