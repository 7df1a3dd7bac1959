// SPDX-License-Identifier: Apache-2.0
// Layout and rules are in docs/internals/format/replica-state.md. They determine which rows exist,
// so any change, even to a limit, must take effect on all nodes at the same entry.
//
//   session row   prefix 's' id:u64be                   -> used_ms:varint [owner:string]
//   result row    prefix 'r' id:u64be slot:u16be        -> sequence:varint code:u8 revision:varint
//                                                          details
#include "replica/state/session_table.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>

#include "base/check.h"
#include "base/coding.h"
#include "db/engine.h"
#include "limits/limit.h"
#include "replica/state/session_key.h"
#include "wal/operations.h"

namespace firn {
namespace {

// Each entry closes a few at most, since a session may have a thousand results.
constexpr int kClosedAtOnce = 3;

std::uint64_t TakeBig(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes) {
    value = value << 8 | static_cast<std::uint8_t>(byte);
  }
  return value;
}

std::string KeyStart(char kind) { return std::string(kReservedPrefix) + kind; }

class ResultKey {
 public:
  ResultKey(std::uint64_t id, std::uint64_t sequence) {
    const auto slot = static_cast<std::uint16_t>(sequence % SessionTable::kResultsMax);
    char* out = std::ranges::copy(kReservedPrefix, bytes_.data()).out;
    *out++ = 'r';
    StoreLittle(out, std::byteswap(id));
    StoreLittle(out + sizeof id, std::byteswap(slot));
  }
  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }

 private:
  std::array<char, kReservedPrefix.size() + 1 + 8 + 2> bytes_{};
};

void EncodeResultRow(std::string& operations, const RequestTag& tag, const Outcome& outcome) {
  std::array<char, 2 * kVarintBytesMax + 1> row{};
  char* end = StoreVarint(row.data(), tag.sequence);
  *end++ = static_cast<char>(outcome.code);
  end = StoreVarint(end, outcome.revision);
  const ResultKey key(tag.session, tag.sequence);
  const std::string_view head(row.data(), end);
  outcome.details.empty() ? EncodePut(operations, key.view(), head)
                          : EncodePut(operations, key.view(), std::string(head) + outcome.details);
}

Error BadRow(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("session table: bad ").append(what)};
}

}  // namespace

Result<SessionTable> SessionTable::Load(Engine& engine) {
  SessionTable table(engine);
  ScanOptions options;
  options.prefix = KeyStart('s');
  Iterator rows = engine.NewIterator(options);
  for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
    if (rows.key().size() != options.prefix.size() + 8) {
      return BadRow("session key");
    }
    Decoder in(rows.value());
    const std::uint64_t id = TakeBig(rows.key().substr(options.prefix.size()));
    const std::uint64_t used_ms = in.Varint();
    const std::string_view owner = in.done() ? std::string_view() : in.String();
    if (!in.ok()) {
      return BadRow("session row");
    }
    table.sessions_[id] = {.used_ms = used_ms, .last_sequence = 0, .owner = std::string(owner)};
    table.by_use_.insert({used_ms, id});
  }
  FIRN_TRY(rows.status());
  options.prefix = KeyStart('r');
  Iterator results = engine.NewIterator(options);
  for (results.SeekToFirst(); results.valid(); results.Next()) {
    if (results.key().size() != options.prefix.size() + 10) {
      return BadRow("result key");
    }
    Decoder in(results.value());
    const auto session =
        table.sessions_.find(TakeBig(results.key().substr(options.prefix.size(), 8)));
    const std::uint64_t sequence = in.Varint();
    if (!in.ok() || session == table.sessions_.end()) {
      return BadRow("result row");
    }
    session->second.last_sequence = std::max(session->second.last_sequence, sequence);
  }
  FIRN_TRY(results.status());
  return table;
}

// A request may overtake an earlier one of its session, so a sequence below the last is new as long
// as its slot holds nothing newer.
Result<std::optional<Outcome>> SessionTable::Check(const RequestTag& tag) const {
  const auto session = sessions_.find(tag.session);
  if (session == sessions_.end()) {
    if (const auto evicted = evicted_.find(tag.session);
        evicted != evicted_.end() && tag.sequence <= evicted->second) {
      NoteLimitReached(Limit::kSessions);
    }
    return std::optional(Outcome{.code = Outcome::Code::kUnknownSession});
  }
  if (tag.sequence > session->second.last_sequence) {
    return std::optional<Outcome>();
  }
  if (tag.sequence + kResultsMax <= session->second.last_sequence) {
    NoteLimitReached(Limit::kSessionResults);
    return std::optional(Outcome{.code = Outcome::Code::kForgotten});
  }
  if (session->second.overtaken[tag.sequence % kResultsMax]) {
    return std::optional<Outcome>();
  }
  FIRN_TRY_ASSIGN(const std::optional<Remembered> stored, ReadSlot(session->second, tag));
  if (!stored || stored->sequence < tag.sequence) {
    return std::optional<Outcome>();
  }
  return std::optional(stored->outcome);
}

// Only a retry or a late request gets here. It is among the session's last kResultsMax requests,
// which bounds the walk to about twice as many steps.
Result<std::optional<SessionTable::Remembered>> SessionTable::ReadSlot(
    const Session& session, const RequestTag& tag) const {
  for (std::uint64_t number = session.newest_result; number >= first_unwritten_;) {
    const Unwritten& unwritten = unwritten_[number - first_unwritten_];
    if (unwritten.result.sequence % kResultsMax == tag.sequence % kResultsMax) {
      return std::optional(unwritten.result);
    }
    number = unwritten.previous;
  }
  FIRN_TRY_ASSIGN(const TracedRead read,
                  engine_->Get(ResultKey(tag.session, tag.sequence).view(), {}));
  if (!read.value) {
    return std::optional<Remembered>();
  }
  Decoder in(*read.value);
  const Remembered stored{.sequence = in.Varint(),
                          .outcome = {.code = static_cast<Outcome::Code>(in.Little<std::uint8_t>()),
                                      .revision = in.Varint(),
                                      .details = std::string(in.rest())}};
  if (!in.ok()) {
    return BadRow("result row");
  }
  return std::optional(stored);
}

bool SessionTable::IsOwnedByOtherUser(std::uint64_t id, std::string_view user) const {
  const auto session = sessions_.find(id);
  return session != sessions_.end() && !session->second.owner.empty() &&
         session->second.owner != user;
}

// Also rewrites the row of an open session.
std::uint64_t SessionTable::Open(std::uint64_t id, const Use& use, std::string& operations) {
  std::string row;
  PutVarint(row, use.now_ms);
  if (!use.user.empty()) {
    PutString(row, use.user);
  }
  EncodePut(operations, SessionKey(id), row);
  Session& session = sessions_[id];
  by_use_.erase({session.used_ms, id});
  session.used_ms = use.now_ms;
  session.owner = use.user;
  by_use_.insert({use.now_ms, id});
  return 1;
}

std::uint64_t SessionTable::Close(std::uint64_t id, std::string& operations) {
  const auto session = sessions_.find(id);
  if (session == sessions_.end()) {
    return 0;
  }
  const std::uint64_t results = std::min(session->second.last_sequence, kResultsMax);
  for (std::uint64_t back = 0; back < results; ++back) {
    EncodeDelete(operations, ResultKey(id, session->second.last_sequence - back).view());
  }
  EncodeDelete(operations, SessionKey(id));
  by_use_.erase({session->second.used_ms, id});
  sessions_.erase(session);
  return results + 1;
}

std::uint64_t SessionTable::Remember(const RequestTag& tag, const Outcome& outcome, const Use& use,
                                     std::string& operations) {
  Session& session = sessions_.at(tag.session);
  const std::uint64_t ahead = tag.sequence - std::min(tag.sequence, session.last_sequence);
  for (std::uint64_t back = 1; back < std::min(ahead, kResultsMax); ++back) {
    session.overtaken.set((tag.sequence - back) % kResultsMax);
  }
  session.overtaken.reset(tag.sequence % kResultsMax);
  session.last_sequence = std::max(session.last_sequence, tag.sequence);
  EncodeResultRow(operations, tag, outcome);
  unwritten_.push_back({.result = {tag.sequence, outcome}, .previous = session.newest_result});
  session.newest_result = first_unwritten_ + unwritten_.size() - 1;
  const bool gets_owner = session.owner.empty() && !use.user.empty();
  if (!gets_owner && use.now_ms < session.used_ms + kUseGranuleMs) {
    return 1;
  }
  const std::string owner(gets_owner ? use.user : session.owner);
  return 1 + Open(tag.session, {.user = owner, .now_ms = use.now_ms}, operations);
}

// An eviction alone harms no client. Commands such as `firn put` exit without closing their
// session, because that would cost a round trip and a log entry, and a client that returns after a
// pause just opens another session. So the limit counts as reached only when a client asks for a
// result that was evicted, or goes on with a session that was evicted while in use.
void SessionTable::NoteEviction(std::uint64_t id, std::uint64_t now_ms) {
  const Session& session = sessions_.at(id);
  const bool is_in_use = now_ms < session.used_ms + 2 * kUseGranuleMs;  // used_ms lags by one.
  evicted_[id] = is_in_use ? std::numeric_limits<std::uint64_t>::max() : session.last_sequence;
  evicted_oldest_first_.push_back(id);
  if (evicted_oldest_first_.size() > kSessionsMax) {
    evicted_.erase(evicted_oldest_first_.front());
    evicted_oldest_first_.pop_front();
  }
}

std::uint64_t SessionTable::Expire(std::uint64_t now_ms, std::string& operations) {
  std::uint64_t count = 0;
  for (int closed = 0; closed < kClosedAtOnce && !by_use_.empty(); ++closed) {
    const auto [used_ms, id] = *by_use_.begin();
    if (used_ms + kExpiryMs > now_ms) {
      if (sessions_.size() <= kSessionsMax) {
        break;
      }
      NoteEviction(id, now_ms);
    }
    count += Close(id, operations);
  }
  return count;
}

}  // namespace firn
