// SPDX-License-Identifier: Apache-2.0
//
// The reader behind replay, salvage and `firn inspect`. It reports damage and leaves the verdict to
// its caller. It reads one segment file through a sliding window, and can search for record headers
// past a break in the chain. Most segments hold little, so the window starts at 16 KiB and grows to
// 256 KiB, or to the largest record requested. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log_format.h"

namespace firn::wal {

// "log 000007.wal @5208"
std::string At(WalNumber segment, std::uint64_t offset);
// The error for an intact record of a kind that the log being read must not contain.
Error UnexpectedKind(RecordPlace place, RecordKind kind);

class SegmentReader {
 public:
  // Reads the segment header. A corrupt one is not an error; a newer format is kUnsupported.
  static Result<SegmentReader> Open(FileSystem& files, const std::string& directory,
                                    WalNumber number);

  WalNumber number() const { return number_; }
  std::uint64_t size() const { return size_; }
  // Whether the header is intact and matches the file name. If not, header_error() says why.
  bool has_header() const { return header_error_.empty(); }
  const std::string& header_error() const { return header_error_; }
  // A corrupt header has only its stored `crc` set, which may still verify the first record.
  const SegmentHeader& header() const { return header_; }
  bool is_misnamed() const { return !has_header() && header_.number.value != 0; }

  struct Record {
    RecordHeader header{};       // As stored, even if corrupt.
    std::string_view payload{};  // Valid until the next call.
    bool header_ok = false;
    // The running checksum matches. It covers everything but the header checksum.
    bool content_ok = false;
  };
  // Reads whatever is at `offset`. `running_crc` is the previous record's, or header().crc.
  Result<Record> ReadRecord(std::uint64_t offset, std::uint32_t running_crc);

  // Returns `length` bytes at `offset`, or fewer at the end of the file. Valid until the next call.
  Result<std::string_view> View(std::uint64_t offset, std::uint64_t length);
  // Frees the window's memory.
  void DropWindow() { window_ = std::string(); }

  // Returns whether to stop.
  using Visitor = std::function<bool(std::uint64_t offset, const RecordHeader& header)>;
  // Visits every record header in the range, skipping payloads and any garbage in between. Returns
  // the offset after the last nonzero word searched, or `from` if all were zero.
  Result<std::uint64_t> FindHeaders(std::uint64_t from, std::uint64_t to, const Visitor& visit);

 private:
  bool Holds(std::uint64_t offset, std::uint64_t length) const {
    return offset >= window_at_ && offset + length <= window_at_ + window_.size();
  }
  Result<void> ReadAhead(std::uint64_t offset) const;

  SegmentReader(WalNumber number, std::unique_ptr<ReadableFile> file, std::uint64_t size)
      : number_(number), file_(std::move(file)), size_(size) {}

  WalNumber number_;
  std::unique_ptr<ReadableFile> file_;
  std::uint64_t size_;
  SegmentHeader header_;
  std::string header_error_;
  std::string window_;
  std::uint64_t window_at_ = 0;
  std::uint64_t next_window_bytes_ = 16 << 10;
};

Result<std::vector<WalNumber>> ListSegments(FileSystem& files, const std::string& directory);

using SegmentReaders = std::map<WalNumber, SegmentReader>;
// Skips the segments before `min_live`.
Result<SegmentReaders> OpenSegments(FileSystem& files, const std::string& directory,
                                    std::span<const WalNumber> numbers, WalNumber min_live);

}  // namespace firn::wal
