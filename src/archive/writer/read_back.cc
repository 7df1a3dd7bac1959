// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/read_back.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <utility>

#include "archive/format/log_piece.h"
#include "archive/format/object_file.h"
#include "archive/setup/archive_setup.h"
#include "base/check.h"
#include "sstable/block_checker.h"

namespace firn {
namespace {

constexpr std::uint64_t kReadBackStepBytes = 1 << 20;

// Checks what CheckWholePiece does, but holds only one frame and one request's bytes at a time.
class PieceChecker {
 public:
  PieceChecker(ArchiveStore& store, std::string object)
      : store_(store), object_(std::move(object)) {}

  // `from` is 0, or an offset that `progress` has received.
  Result<void> Run(std::uint64_t from, const std::function<Result<void>(std::uint64_t)>& progress) {
    FIRN_TRY_ASSIGN(buffer_, store_.Get(object_, 0, kReadBackStepBytes));
    Decoder in(buffer_);
    FIRN_TRY_ASSIGN(const PieceHeader header,
                    TakePieceHeader(in, NumberAfter(kLogPrefix, object_)));
    const std::uint64_t header_bytes = buffer_.size() - in.rest().size();
    end_ = header_bytes + header.frames_bytes;
    Skip(std::max(header_bytes, from));
    while (offset_ < end_) {
      FIRN_TRY_ASSIGN(const std::string block, NextFrame());
      FIRN_TRY(VisitBlock(block, header.version, [](const ArchivedRecord&) { return true; }));
      FIRN_TRY(progress(offset_));
    }
    return RequireDecoded(Decoder(buffer_));
  }

 private:
  Result<std::string> NextFrame() {
    FIRN_TRY(Fill(1 + 2 * kVarintBytesMax));
    Decoder head(buffer_);
    head.Bytes(1);  // The codec and the raw size come before the stored size.
    head.Varint();
    const std::uint64_t stored = std::min(head.Varint(), end_ - offset_);
    const std::uint64_t bytes =
        buffer_.size() - head.rest().size() + stored + sizeof(std::uint64_t);
    FIRN_TRY(Fill(bytes));
    Decoder frame(buffer_);
    FIRN_TRY_ASSIGN(std::string block, TakeFrame(frame));
    Skip(bytes);
    return block;
  }

  // Leaves fewer bytes in the buffer only at the end of the object.
  Result<void> Fill(std::uint64_t bytes) {
    if (buffer_.size() < std::min(bytes, end_ - offset_)) {
      const std::uint64_t length = std::max(bytes - buffer_.size(), kReadBackStepBytes);
      FIRN_TRY_ASSIGN(const std::string more,
                      store_.Get(object_, offset_ + buffer_.size(), length));
      buffer_ += more;
    }
    return {};
  }

  void Skip(std::uint64_t bytes) {
    buffer_.erase(0, bytes);
    offset_ += bytes;
  }

  ArchiveStore& store_;
  const std::string object_;
  std::string buffer_;  // It starts at `offset_`.
  std::uint64_t offset_ = 0;
  std::uint64_t end_ = 0;
};

}  // namespace

ReadBack::ReadBack(ArchiveStore& store, Scheduler& scheduler, LedgerFile& ledger,
                   StopRule should_stop, std::set<std::string>& damaged)
    : store_(store),
      scheduler_(scheduler),
      ledger_(ledger),
      should_stop_(std::move(should_stop)),
      damaged_(damaged) {}

Result<void> ReadBack::ReadTables(const std::vector<ArchivedFile>& due) {
  return TransferInBackground(scheduler_, due.size(), [&](std::size_t index) {
    const ArchivedFile& file = due[index];
    const auto check = [&](std::uint64_t from, const Progress& progress) {
      const ObjectFile object(store_, file, kReadBackStepBytes);
      return CheckTableChecksums(InputOf(file, object), {.begin = from}, [&](std::string_view) {
        return progress(object.last_read().end);
      });
    };
    return ReadObject(ledger_.current.tables, file.object, check);
  });
}

Result<void> ReadBack::ReadPieces() {
  ReadQueue& queue = ledger_.current.pieces;
  const std::vector<std::string> due = queue.DueObjects();
  // A frame is as large as its largest record, so large pieces are read one at a time.
  const bool has_large_piece = std::ranges::any_of(
      due, [&queue](const auto& it) { return queue.entries.at(it).bytes > kReadBackStepBytes; });
  const auto read = [&](std::size_t index) {
    return ReadObject(queue, due[index], [&](std::uint64_t from, const Progress& progress) {
      return PieceChecker(store_, due[index]).Run(from, progress);
    });
  };
  return TransferInBackground(scheduler_, due.size(), read,
                              has_large_piece ? 0 : kBackgroundHelpersMax);
}

Result<void> ReadBack::ReadObject(ReadQueue& queue, const std::string& object, const Check& check) {
  ReadQueue::Entry& entry = queue.entries.at(object);  // Only this thread changes it.
  if (MutexLock lock(mutex_); should_stop_(bytes_)) {
    return {};
  }
  bool is_stopped = false;
  const Result<void> checked = check(entry.checked_bytes, [&](std::uint64_t offset) {
    if (offset >= entry.checked_bytes + kReadBackStepBytes) {
      MutexLock lock(mutex_);
      NoteStep(offset - std::exchange(entry.checked_bytes, offset));
      is_stopped = should_stop_(bytes_);
    }
    return is_stopped ? Error{ErrorCode::kClosed, "stopped"} : Result<void>();
  });
  MutexLock lock(mutex_);
  if (checked) {
    const std::uint64_t rest = entry.bytes - std::min(entry.bytes, entry.checked_bytes);
    queue.NoteIntact(object);
    NoteStep(rest);
  } else if (checked.error().code == ErrorCode::kCorruption) {
    damaged_.insert(object);
  } else if (!is_stopped) {
    return checked.error();
  }
  return {};
}

// The ledger is stored after 1, 2, 4 and so on steps. So a process that is killed keeps at least
// half of its progress, however short its life, and a long pass rarely writes to the disk.
void ReadBack::NoteStep(std::uint64_t bytes) {
  constexpr std::uint64_t kRequestBytesMin = 64 << 10;  // A smaller request is hardly faster.
  bytes_ += std::max(bytes, kRequestBytesMin);
  if (std::has_single_bit(++steps_)) {
    ledger_.Store();
  }
}

}  // namespace firn
