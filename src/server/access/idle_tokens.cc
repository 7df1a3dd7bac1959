// SPDX-License-Identifier: Apache-2.0
// A note has its deadline in its key, so members add and delete notes in any order without harm.
#include "server/access/idle_tokens.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

#include "base/check.h"
#include "base/coding.h"
#include "db/engine.h"
#include "replica/types/command.h"
#include "wal/operations.h"

namespace firn::server {
namespace {

using std::chrono::seconds;

constexpr std::size_t kDigestBytes = 16;
constexpr int kStepsPerLifetime = 12;
constexpr std::size_t kNotesBytesMax = 256 << 10;  // Of one write.

std::string AllNotes() { return std::string(kReservedPrefix) + 'u'; }

std::string NotesOf(std::string_view signature) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(signature.data()), signature.size(), digest.data());
  return AllNotes().append(reinterpret_cast<const char*>(digest.data()), kDigestBytes);
}

seconds DeadlineIn(std::string_view note) {
  Decoder in(note.substr(std::min(note.size(), AllNotes().size() + kDigestBytes)));
  return seconds(static_cast<std::int64_t>(std::byteswap(in.Little<std::uint64_t>())));
}

// Returns whether this has raised the deadline.
bool Raise(TokenDeadline& deadline, seconds time) {
  seconds known = deadline.time.load();
  while (known < time && !deadline.time.compare_exchange_weak(known, time)) {
  }
  return known < time;
}

}  // namespace

TokenDeadline::TokenDeadline(std::string_view signature, std::optional<seconds> first)
    : rows(NotesOf(signature)), is_signed(first.has_value()), time(first.value_or(seconds(0))) {}

seconds DeadlineAfter(seconds now, std::chrono::milliseconds ttl) {
  constexpr seconds kCentury = std::chrono::years(100);  // Avoids overflow.
  const seconds lifetime = std::min(std::chrono::ceil<seconds>(ttl), kCentury);
  const seconds step = std::max(lifetime / kStepsPerLifetime, seconds(1));
  return ((now + lifetime) / step + 1) * step;
}

Result<void> IdleTokens::Refresh(TokenDeadline& deadline, seconds now) {
  if (!deadline.HasPassed(now)) {
    return {};
  }
  {  // A note leaves the map only once it is in the store.
    const MutexLock lock(mutex_);
    if (const auto found = unwritten_.find(deadline.rows); found != unwritten_.end()) {
      Raise(deadline, found->second);
    }
  }
  const std::shared_ptr<Engine> engine = blocking_.replica.engine();
  if (!deadline.is_signed) {  // Until the row exists, an older member may have just issued it.
    FIRN_TRY_ASSIGN(const TracedRead row, engine->Get(kTokensSinceKey, {}));
    const seconds since =
        row.value ? seconds(static_cast<std::int64_t>(Decoder(*row.value).Varint())) : now;
    Raise(deadline, DeadlineAfter(since, ttl_));
  }
  Iterator notes = engine->NewIterator({.prefix = deadline.rows});
  for (notes.SeekToFirst(); notes.valid(); notes.Next()) {
    Raise(deadline, DeadlineIn(notes.key()));
  }
  return notes.status();
}

bool IdleTokens::Use(TokenDeadline& deadline, seconds now) {
  if (deadline.HasPassed(now)) {
    return false;
  }
  if (const seconds next = DeadlineAfter(now, ttl_); Raise(deadline, next)) [[unlikely]] {
    {
      const MutexLock lock(mutex_);
      seconds& unwritten = unwritten_[deadline.rows];
      unwritten = std::max(unwritten, next);
      used_at_ = now;
    }
    MaybeNoteInBackground();
  }
  return true;
}

void IdleTokens::MaybeNoteInBackground() {
  const bool has_leader = blocking_.replica.etcd().leader != NodeId{};
  {
    const MutexLock lock(mutex_);
    if (!has_leader || unwritten_.empty() || std::exchange(is_busy_, true)) {
      return;
    }
  }
  workers_.Submit([this] { Note(); });
}

void IdleTokens::Note() {
  Notes written;
  std::string operations;
  seconds now{};
  {
    const MutexLock lock(mutex_);
    now = used_at_;
    for (auto note = unwritten_.begin();
         note != unwritten_.end() && operations.size() < kNotesBytesMax; ++note) {
      std::string key = note->first;
      PutLittle(key, std::byteswap(static_cast<std::uint64_t>(note->second.count())));
      EncodePut(operations, key, {});
      written.insert(*note);
    }
  }
  // Once in each step, this deletes the notes that have passed. A failure leaves them for the next.
  if (const seconds step = DeadlineAfter(now, ttl_); std::exchange(swept_step_, step) != step) {
    Iterator notes = blocking_.replica.engine()->NewIterator({.prefix = AllNotes()});
    for (notes.SeekToFirst(); notes.valid() && operations.size() < 2 * kNotesBytesMax;
         notes.Next()) {
      if (DeadlineIn(notes.key()) <= now) {
        EncodeDelete(operations, notes.key());
      }
    }
  }
  const CommandReply reply = blocking_.Write(operations);
  const MutexLock lock(mutex_);
  if (reply.status == CommandStatus::kDone && reply.outcome.code == Outcome::Code::kApplied) {
    for (const auto& [rows, time] : written) {
      if (unwritten_.at(rows) == time) {
        unwritten_.erase(rows);
      }
    }
  }
  is_busy_ = false;
}

}  // namespace firn::server
