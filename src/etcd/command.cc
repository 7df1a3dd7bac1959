// SPDX-License-Identifier: Apache-2.0
#include "etcd/command.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn::etcd {

namespace {

enum class CommandTag : std::uint8_t {
  kTxn = 0,
  kGrant = 1,
  kRevoke = 2,
  kCompact = 3,
  kAskLease = 4,
  kIntroduce = 5,
  kChangeAuth = 6,
  kImport = 7,
  kSetAlarm = 8,
  kRenew = 9,
  kAgeLeases = 10,
};

// Value of the `has_expired` byte that means: set, and followed by `expired_at`.
constexpr std::uint8_t kExpiredAtSequence = 2;

Error BadCommand(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("etcd command: ").append(what)};
}

bool DeletesRange(const Txn& txn) {
  const auto deletes = [](const Operation& operation) {
    const auto* deletion = std::get_if<Delete>(&operation.what);
    const auto* inner = std::get_if<Txn>(&operation.what);
    return (deletion != nullptr && !deletion->keys.is_one_key()) ||
           (inner != nullptr && DeletesRange(*inner));
  };
  return std::ranges::any_of(txn.success, deletes) || std::ranges::any_of(txn.failure, deletes);
}

std::size_t LongestPutKey(const Txn& txn) {
  std::size_t longest = 0;
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const Operation& operation : *branch) {
      if (const auto* put = std::get_if<Put>(&operation.what)) {
        longest = std::max(longest, put->key.size());
      } else if (const auto* inner = std::get_if<Txn>(&operation.what)) {
        longest = std::max(longest, LongestPutKey(*inner));
      }
    }
  }
  return longest;
}

// Every copy of the store's state includes the alarms.
constexpr std::size_t kAlarmsMax = 128;

std::string AlarmRowName() { return std::string(kRowPrefix) + 'A'; }

void PutAlarm(std::string& out, const Alarm& alarm) {
  PutVarint(out, alarm.member);
  out.push_back(static_cast<char>(alarm.type));
}

Result<Alarm> TakeAlarm(Decoder& in) {
  const Alarm alarm{.member = in.Varint(),
                    .type = static_cast<Alarm::Type>(in.Little<std::uint8_t>())};
  if (!in.ok() || (alarm.type != Alarm::Type::kNoSpace && alarm.type != Alarm::Type::kCorrupt)) {
    return Error{ErrorCode::kCorruption, "etcd alarm: truncated or of an unknown type"};
  }
  return alarm;
}

TxnError ApplyAlarm(const SetAlarm& change, const Place& place) {
  std::vector<Alarm>& alarms = place.state.alarms;
  const auto found = std::ranges::find(alarms, change.alarm);
  if (change.is_active == (found != alarms.end())) {
    return change.is_active ? TxnError::kNone : TxnError::kAlarmNotActive;
  }
  if (!change.is_active) {
    alarms.erase(found);
  } else if (alarms.size() < kAlarmsMax) {
    alarms.push_back(change.alarm);
  } else {
    return TxnError::kTooManyAlarms;
  }
  std::string row;
  for (const Alarm& alarm : alarms) {
    PutAlarm(row, alarm);
  }
  place.rows.Put(AlarmRowName(), row);
  return TxnError::kNone;
}

// CORRUPT freezes keys, leases and history. NOSPACE still allows what frees space.
TxnError CheckAlarms(const Command& command, const StoreState& state) {
  if (state.HasAlarm(Alarm::Type::kCorrupt) &&
      (ConsumesSpace(command) || std::holds_alternative<Txn>(command) ||
       std::holds_alternative<Revoke>(command) || std::holds_alternative<Compact>(command))) {
    return TxnError::kCorrupt;
  }
  return state.HasAlarm(Alarm::Type::kNoSpace) && ConsumesSpace(command) ? TxnError::kNoSpace
                                                                         : TxnError::kNone;
}

std::string LeaseAgesRowName() { return std::string(kRowPrefix) + 'I'; }

std::string EncodeLeaseAges(const std::vector<LeaseAge>& ages) {
  std::string row;
  for (const LeaseAge& age : ages) {
    PutVarint(row, age.sequence);
    PutVarint(row, age.idle_ms);
  }
  return row;
}

Result<std::vector<LeaseAge>> DecodeLeaseAges(std::string_view row) {
  std::vector<LeaseAge> ages;
  Decoder in(row);
  while (in.ok() && !in.done()) {
    ages.push_back({.sequence = in.Varint(), .idle_ms = in.Varint()});
  }
  if (!in.ok() || !std::ranges::is_sorted(ages, {}, &LeaseAge::sequence)) {
    return Error{ErrorCode::kCorruption, "etcd lease ages: truncated or out of order"};
  }
  return ages;
}

struct CommandEncoder {
  std::string& out;

  void Begin(CommandTag tag) const { out.push_back(static_cast<char>(tag)); }
  void operator()(const Txn& txn) const {
    Begin(CommandTag::kTxn);
    out.push_back(DeletesRange(txn) ? '\1' : '\0');
    Encode(out, txn);
  }
  void operator()(const Grant& grant) const {
    Begin(CommandTag::kGrant);
    PutVarint(out, grant.lease);
    PutVarint(out, grant.seconds);
  }
  void operator()(const Revoke& revoke) const {
    Begin(CommandTag::kRevoke);
    PutVarint(out, revoke.lease);
    if (revoke.expired_at != 0) {
      out.push_back(static_cast<char>(kExpiredAtSequence));
      PutVarint(out, revoke.expired_at);
    } else {
      out.push_back(revoke.has_expired ? '\1' : '\0');
    }
  }
  void operator()(const Compact& compact) const {
    Begin(CommandTag::kCompact);
    PutVarint(out, static_cast<std::uint64_t>(compact.revision));
  }
  void operator()(const AskLease& question) const {
    Begin(CommandTag::kAskLease);
    out.push_back(question.renews ? '\1' : '\0');
    PutVarint(out, question.lease);
  }
  void operator()(const Renew& renew) const {
    Begin(CommandTag::kRenew);
    PutVarint(out, renew.lease);
  }
  void operator()(const AgeLeases& aging) const {
    Begin(CommandTag::kAgeLeases);
    PutString(out, EncodeLeaseAges(aging.ages));
  }
  void operator()(const ChangeAuth& change) const {
    Begin(CommandTag::kChangeAuth);
    Encode(out, change);
  }
  void operator()(const SetAlarm& change) const {
    Begin(CommandTag::kSetAlarm);
    PutAlarm(out, change.alarm);
    out.push_back(change.is_active ? '\1' : '\0');
  }
  void operator()(const Import& import) const {
    Begin(CommandTag::kImport);
    Encode(out, import);
  }
  void operator()(const Introduce& introduce) const {
    Begin(CommandTag::kIntroduce);
    PutVarint(out, introduce.node);
    PutString(out, Encode(introduce.member));
  }
};

Result<Command> TakeCommand(Decoder& in) {
  const auto tag = in.Little<std::uint8_t>();
  switch (static_cast<CommandTag>(tag)) {
    case CommandTag::kTxn: {
      static_cast<void>(in.Little<std::uint8_t>());  // See MayDeleteMany.
      FIRN_TRY_ASSIGN(Txn txn, DecodeTxn(in));
      return Command(std::move(txn));
    }
    case CommandTag::kGrant: {
      Grant grant{.lease = in.Varint()};
      grant.seconds = in.Varint();
      return Command(grant);
    }
    case CommandTag::kRevoke: {
      Revoke revoke{.lease = in.Varint()};
      const auto cause = in.Little<std::uint8_t>();
      revoke.has_expired = cause != 0;
      revoke.expired_at = cause == kExpiredAtSequence ? in.Varint() : 0;
      return Command(revoke);
    }
    case CommandTag::kCompact:
      return Command(Compact{.revision = static_cast<std::int64_t>(in.Varint())});
    case CommandTag::kAskLease: {
      AskLease question{.renews = in.Little<std::uint8_t>() != 0};
      question.lease = in.Varint();
      return Command(question);
    }
    case CommandTag::kRenew: return Command(Renew{.lease = in.Varint()});
    case CommandTag::kAgeLeases: {
      FIRN_TRY_ASSIGN(std::vector<LeaseAge> ages, DecodeLeaseAges(in.String()));
      return Command(AgeLeases{std::move(ages)});
    }
    case CommandTag::kChangeAuth: {
      FIRN_TRY_ASSIGN(const ChangeAuth change, DecodeChangeAuth(in));
      return Command(change);
    }
    case CommandTag::kSetAlarm: {
      FIRN_TRY_ASSIGN(const Alarm alarm, TakeAlarm(in));
      return Command(SetAlarm{.alarm = alarm, .is_active = in.Little<std::uint8_t>() != 0});
    }
    case CommandTag::kImport: {
      FIRN_TRY_ASSIGN(Import import, DecodeImport(in));
      return Command(std::move(import));
    }
    case CommandTag::kIntroduce: {
      const std::uint64_t node = in.Varint();
      FIRN_TRY_ASSIGN(const MemberRow member, DecodeMemberRow(in.String()));
      return Command(Introduce{.node = node, .member = member});
    }
  }
  return Error{ErrorCode::kUnsupported,
               "etcd command " + std::to_string(tag) + " needs a newer version"};
}

struct Runner {
  Store store;
  const Place& place;

  Result<TxnResult> operator()(const Txn& txn) { return store.Run(txn); }
  Result<TxnResult> operator()(const Grant& grant) {
    return End(store.Grant(grant.lease, grant.seconds));
  }
  Result<TxnResult> operator()(const Revoke& revoke) {
    return End(store.Revoke(revoke.lease, revoke.expired_at));
  }
  Result<TxnResult> operator()(const Compact& compact) {
    return End(store.Compact(compact.revision));
  }
  Result<TxnResult> operator()(const AskLease&) const { return End(TxnError::kNone); }
  Result<TxnResult> operator()(const Renew& renew) {
    store.Renew(renew.lease);
    return End(TxnError::kNone);
  }
  Result<TxnResult> operator()(const AgeLeases& aging) const {
    place.rows.Put(LeaseAgesRowName(), EncodeLeaseAges(aging.ages));
    return End(TxnError::kNone);
  }
  Result<TxnResult> operator()(const ChangeAuth& change) const {
    return End(etcd::Run(change, place.rows, place.state));
  }
  Result<TxnResult> operator()(const SetAlarm& change) const {
    return End(ApplyAlarm(change, place));
  }
  Result<TxnResult> operator()(const Import& import) const {
    return End(etcd::Run(import, place.rows, place.state));
  }
  Result<TxnResult> operator()(const Introduce& introduce) const {
    place.rows.Put(MemberRowName(introduce.node), Encode(introduce.member));
    return End(TxnError::kNone);
  }
  Result<TxnResult> End(const Result<TxnError>& error) const {
    FIRN_TRY(error);
    TxnResult result;
    result.error = *error;
    result.revision = place.state.revision;
    return result;
  }
};

}  // namespace

std::string Encode(const Command& command, std::uint64_t auth_revision) {
  std::string out;
  std::visit(CommandEncoder{out}, command);
  PutVarint(out, auth_revision);
  return out;
}

Result<Request> DecodeRequest(std::string_view bytes) {
  Decoder in(bytes);
  FIRN_TRY_ASSIGN(Command command, TakeCommand(in));
  const std::uint64_t auth_revision = in.Varint();
  return in.ok() && in.done() ? Result<Request>(Request{.command = std::move(command),
                                                        .auth_revision = auth_revision})
                              : BadCommand("truncated or has trailing bytes");
}

std::string Encode(const TxnResult& result) {
  std::string out;
  out.push_back(static_cast<char>(result.error));
  PutVarint(out, result.revision);
  PutVarint(out, result.successes.size());
  for (const bool success : result.successes) {
    out.push_back(success ? '\1' : '\0');
  }
  for (const OperationResult& operation : result.operations) {
    PutVarint(out, operation.sequence);
    PutVarint(out, operation.revision);
    PutVarint(out, operation.deleted);
  }
  return out;
}

Result<TxnResult> DecodeResult(std::string_view bytes) {
  Decoder in(bytes);
  TxnResult result;
  const auto error = in.Little<std::uint8_t>();
  result.revision = in.Varint();
  for (const char success : in.String()) {
    result.successes.push_back(success != '\0');
  }
  while (in.ok() && !in.done()) {
    OperationResult operation{.sequence = in.Varint(), .revision = 0, .deleted = 0};
    operation.revision = in.Varint();
    operation.deleted = in.Varint();
    result.operations.push_back(operation);
  }
  if (!in.ok() || error > static_cast<std::uint8_t>(TxnError::kTooManyAlarms)) {
    return BadCommand("malformed result");
  }
  result.error = static_cast<TxnError>(error);
  return result;
}

std::size_t LongestStoredKey(const Command& command) {
  if (const auto* txn = std::get_if<Txn>(&command)) {
    return LongestPutKey(*txn);
  }
  if (const auto* change = std::get_if<ChangeAuth>(&command)) {
    return change->name.size();
  }
  std::size_t longest = 0;
  if (const auto* import = std::get_if<Import>(&command)) {
    for (const Import::Revision& revision : import->revisions) {
      for (const ImportedKey& key : revision.keys) {
        longest = std::max(longest, key.key.size());
      }
    }
  }
  return longest;
}

// An import without revisions is the revision bump of a restore, which no alarm may block.
bool ConsumesSpace(const Command& command) {
  const auto* txn = std::get_if<Txn>(&command);
  const auto* import = std::get_if<Import>(&command);
  return (txn != nullptr && LongestPutKey(*txn) > 0) ||
         (import != nullptr && !import->revisions.empty()) ||
         std::holds_alternative<Grant>(command);
}

Result<std::vector<Alarm>> ReadAlarms(const RowReader& rows) {
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> row, rows.Get(AlarmRowName()));
  std::vector<Alarm> alarms;
  for (Decoder in(row ? std::string_view(row->value) : std::string_view()); !in.done();) {
    FIRN_TRY_ASSIGN(alarms.emplace_back(), TakeAlarm(in));
  }
  return alarms;
}

Result<std::vector<LeaseAge>> ReadLeaseAges(const RowReader& rows) {
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> row, rows.Get(LeaseAgesRowName()));
  return DecodeLeaseAges(row ? std::string_view(row->value) : std::string_view());
}

bool MayDeleteMany(std::string_view command) {
  const auto tag = command.empty() ? CommandTag::kAskLease : static_cast<CommandTag>(command[0]);
  return tag == CommandTag::kRevoke || tag == CommandTag::kImport ||
         (tag == CommandTag::kTxn && command.size() > 1 && command[1] != '\0');
}

bool IsRevoke(std::string_view command) {
  return !command.empty() && static_cast<CommandTag>(command.front()) == CommandTag::kRevoke;
}

std::optional<AskLease> AskLeaseOf(std::string_view command) {
  if (command.empty() || static_cast<CommandTag>(command.front()) != CommandTag::kAskLease) {
    return std::nullopt;
  }
  const Result<Request> decoded = DecodeRequest(command);
  return decoded ? std::optional(std::get<AskLease>(decoded->command)) : std::nullopt;
}

std::string Encode(const LeaseAnswer& answer) {
  std::string out;
  out.push_back(answer.exists ? '\1' : '\0');
  PutVarint(out, answer.granted_seconds);
  PutVarint(out, answer.remaining_seconds);
  return out;
}

Result<LeaseAnswer> DecodeLeaseAnswer(std::string_view bytes) {
  Decoder in(bytes);
  LeaseAnswer answer{.exists = in.Little<std::uint8_t>() != 0};
  answer.granted_seconds = in.Varint();
  answer.remaining_seconds = in.Varint();
  return in.ok() && in.done() ? Result<LeaseAnswer>(answer)
                              : BadCommand("malformed lease response");
}

// Commands that come from nodes, not clients, skip the auth check.
Result<TxnResult> Run(const Request& request, const Place& place) {
  Runner runner{.store = Store(place.rows, place.state), .place = place};
  const auto* revoke = std::get_if<Revoke>(&request.command);
  const bool is_internal = (revoke != nullptr && revoke->has_expired) ||
                           std::holds_alternative<Introduce>(request.command) ||
                           std::holds_alternative<Renew>(request.command) ||
                           std::holds_alternative<AgeLeases>(request.command);
  if (place.state.auth_enabled && !is_internal &&
      request.auth_revision != place.state.auth_revision) {
    return runner.End(TxnError::kAuthChanged);
  }
  const TxnError error = CheckAlarms(request.command, place.state);
  return error == TxnError::kNone ? std::visit(runner, request.command) : runner.End(error);
}

}  // namespace firn::etcd
