// SPDX-License-Identifier: Apache-2.0
#include "raft/message.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/coding.h"

namespace firn {
namespace {

// Protobuf field numbers.
struct MessageField {
  enum : std::uint8_t {
    kKind = 1,
    kTo,
    kFrom,
    kTerm,
    kLogTerm,
    kIndex,
    kEntry,
    kCommit,
    kSnapshot,
    kRejection,
    kHint,
    kContext,
    kLeaseStamp = 15  // etcd uses 13 and 14.
  };
};
struct EntryField {
  enum : std::uint8_t { kKind = 1, kTerm, kIndex, kData };
};
struct SnapshotField {
  enum : std::uint8_t { kData = 1, kMetadata };
};
struct MetadataField {
  enum : std::uint8_t { kMembership = 1, kIndex, kTerm };
};
struct ChangeField {
  enum : std::uint8_t { kId = 1, kKind, kNode, kContext };
};
struct JointChangeField {
  enum : std::uint8_t { kTransition = 1, kStep, kContext };
};
struct StepField {
  enum : std::uint8_t { kKind = 1, kNode };
};
// Fields 1 to 4 of a membership.
constexpr std::array kMemberLists = {&Membership::voters, &Membership::learners,
                                     &Membership::outgoing_voters, &Membership::next_learners};
constexpr unsigned kAutoLeaveField = 5;

constexpr unsigned kLengthDelimited = 2;
// Earlier releases write this in every message without a snapshot.
constexpr std::string_view kEmptySnapshot{"\x12\x08\x0a\x02\x28\x00\x10\x00\x18\x00", 10};

template <typename Number>
void PutNumber(std::string& out, unsigned field, Number number) {
  out.push_back(static_cast<char>(field << 3));
  PutVarint(out, static_cast<std::uint64_t>(number));
}

void PutLength(std::string& out, unsigned field, std::size_t length) {
  out.push_back(static_cast<char>(field << 3 | kLengthDelimited));
  PutVarint(out, length);
}

void PutBytes(std::string& out, unsigned field, std::string_view bytes) {
  if (!bytes.empty()) {
    PutLength(out, field, bytes.size());
    out += bytes;
  }
}

struct Field {
  std::uint64_t id = 0;
  std::uint64_t number = 0;
  std::string_view bytes{};
};

// Takes the next field off `rest`. Malformed bytes stay there.
std::optional<Field> TakeField(std::string_view& rest) {
  Decoder in(rest);
  const std::uint64_t tag = in.Varint();
  Field field{.id = tag >> 3};
  if ((tag & 7) == kLengthDelimited) {
    field.bytes = in.String();
  } else {
    field.number = in.Varint();
  }
  if (!in.ok() || (tag & 7 & ~kLengthDelimited) != 0) {
    return std::nullopt;
  }
  rest = in.rest();
  return field;
}

std::optional<Field> TakeRepeated(std::string_view& rest, unsigned id) {
  std::optional<Field> field = TakeField(rest);
  while (field && field->id != id) {
    field = TakeField(rest);
  }
  return field;
}

// The last value of each field of a protobuf message. Unknown fields are skipped.
class Fields {
 public:
  explicit Fields(std::string_view bytes) {
    while (const std::optional<Field> field = TakeField(bytes)) {
      if (field->id < fields_.size()) {
        fields_[field->id] = *field;
      }
    }
    ok_ = bytes.empty();
  }

  bool ok() const { return ok_; }
  std::uint64_t number(unsigned id) const { return fields_[id].number; }
  std::string_view bytes(unsigned id) const { return fields_[id].bytes; }

 private:
  std::array<Field, MessageField::kLeaseStamp + 1> fields_;
  bool ok_ = false;
};

std::string EncodeSnapshot(const StateSnapshot& snapshot) {
  std::string membership;
  for (unsigned list = 0; list < kMemberLists.size(); ++list) {
    for (const NodeId id : snapshot.membership.*kMemberLists[list]) {
      PutNumber(membership, list + 1, id.value);
    }
  }
  PutNumber(membership, kAutoLeaveField, snapshot.membership.leaves_automatically);
  std::string metadata;
  PutBytes(metadata, MetadataField::kMembership, membership);
  PutNumber(metadata, MetadataField::kIndex, snapshot.index.value);
  PutNumber(metadata, MetadataField::kTerm, snapshot.term.value);
  std::string out;
  PutBytes(out, SnapshotField::kData, snapshot.data);
  PutBytes(out, SnapshotField::kMetadata, metadata);
  return out;
}

std::optional<StateSnapshot> DecodeSnapshot(std::string_view message) {
  const Fields outer(Fields(message).bytes(MessageField::kSnapshot));
  const Fields metadata(outer.bytes(SnapshotField::kMetadata));
  const Fields membership(metadata.bytes(MetadataField::kMembership));
  StateSnapshot snapshot{.index = {metadata.number(MetadataField::kIndex)},
                         .term = {metadata.number(MetadataField::kTerm)},
                         .data = std::string(outer.bytes(SnapshotField::kData))};
  snapshot.membership.leaves_automatically = membership.number(kAutoLeaveField) != 0;
  for (unsigned list = 0; list < kMemberLists.size(); ++list) {
    std::vector<NodeId>& ids = snapshot.membership.*kMemberLists[list];
    std::string_view rest = metadata.bytes(MetadataField::kMembership);
    while (const std::optional<Field> id = TakeRepeated(rest, list + 1)) {
      ids.push_back({id->number});
    }
    std::ranges::sort(ids);
  }
  if (!outer.ok() || !metadata.ok() || !membership.ok() || snapshot.membership.voters.empty() ||
      snapshot.index.value > INT64_MAX) {
    return std::nullopt;
  }
  return snapshot;
}

std::optional<EntryView> DecodeEntry(std::string_view bytes) {
  const Fields fields(bytes);
  const std::uint64_t kind = fields.number(EntryField::kKind);
  if (!fields.ok() || kind > static_cast<unsigned>(EntryKind::kJointMembership)) {
    return std::nullopt;
  }
  return EntryView{.term = {fields.number(EntryField::kTerm)},
                   .index = {fields.number(EntryField::kIndex)},
                   .kind = static_cast<EntryKind>(kind),
                   .data = fields.bytes(EntryField::kData)};
}

// Whether the entries follow the message's index without a gap, in terms that the sender can know.
bool HasValidEntries(const RaftMessage& message) {
  LogPosition last{std::max(message.log_term, Term{1}), message.index};
  std::string_view rest = message.bytes;
  while (const std::optional<Field> field = TakeRepeated(rest, MessageField::kEntry)) {
    const std::optional<EntryView> entry = DecodeEntry(field->bytes);
    if (!entry || entry->index != last.index.Next() || entry->term < last.term) {
      return false;
    }
    last = {entry->term, entry->index};
  }
  return last.term <= message.term;
}

bool HasValidPayload(const RaftMessage& message) {
  using enum RaftMessageKind;
  switch (message.kind) {
    case kAppend: return HasValidEntries(message);
    case kSnapshot: return DecodeSnapshot(message.bytes).has_value();
    case kReadIndex:
    case kReadIndexReply: return EntryReader(message).Next().has_value();
    case kAppendReply:
    case kVote:
    case kVoteReply:
    case kHeartbeat:
    case kHeartbeatReply:
    case kTimeoutNow:
    case kPreVote:
    case kPreVoteReply: return true;
  }
  return false;
}

bool AddStep(std::uint64_t kind, std::uint64_t node, MembershipChange& change) {
  change.steps.push_back({static_cast<MembershipChange::Kind>(kind), {node}});
  return kind <= static_cast<unsigned>(MembershipChange::Kind::kAddLearner);
}

bool DecodeJointChange(std::string_view data, MembershipChange& change) {
  const Fields fields(data);
  while (const std::optional<Field> field = TakeRepeated(data, JointChangeField::kStep)) {
    const Fields step(field->bytes);
    if (!step.ok() ||
        !AddStep(step.number(StepField::kKind), step.number(StepField::kNode), change)) {
      return false;
    }
  }
  change.context = fields.bytes(JointChangeField::kContext);
  using enum MembershipChange::Transition;
  switch (fields.number(JointChangeField::kTransition)) {
    case 0: change.transition = kLeaveJoint; return change.steps.empty();
    case 1: change.transition = kJoint; return true;
    case 2: change.transition = kEnterJoint; return true;
    default: return false;
  }
}

}  // namespace

MessageWriter::MessageWriter(const RaftMessage& message, std::string& out)
    : message_(message), out_(out) {
  out.clear();
  PutNumber(out, MessageField::kKind, message.kind);
  PutNumber(out, MessageField::kTo, message.to.value);
  PutNumber(out, MessageField::kFrom, message.from.value);
  PutNumber(out, MessageField::kTerm, message.term.value);
  PutNumber(out, MessageField::kLogTerm, message.log_term.value);
  PutNumber(out, MessageField::kIndex, message.index.value);
}

void MessageWriter::Add(const EntryView& entry) {
  constexpr std::size_t kFramingBytesMax = 128;  // Without it, Finish would copy a large entry.
  const std::size_t size = entry.data.size();
  out_.reserve(out_.size() + size + kFramingBytesMax);
  PutLength(out_, MessageField::kEntry,
            4 + VarintBytes(entry.term.value) + VarintBytes(entry.index.value) +
                (size == 0 ? 0 : 1 + VarintBytes(size) + size));
  PutNumber(out_, EntryField::kKind, entry.kind);
  PutNumber(out_, EntryField::kTerm, entry.term.value);
  PutNumber(out_, EntryField::kIndex, entry.index.value);
  PutBytes(out_, EntryField::kData, entry.data);
}

RaftMessage MessageWriter::Finish(const StateSnapshot* snapshot) {
  PutNumber(out_, MessageField::kCommit, message_.commit.value);
  if (snapshot == nullptr) {
    PutBytes(out_, MessageField::kSnapshot, kEmptySnapshot);
  } else {
    PutBytes(out_, MessageField::kSnapshot, EncodeSnapshot(*snapshot));
  }
  PutNumber(out_, MessageField::kRejection, message_.is_rejection);
  PutNumber(out_, MessageField::kHint, message_.hint.value);
  PutBytes(out_, MessageField::kContext, message_.context);
  if (message_.lease_stamp != 0) {
    PutNumber(out_, MessageField::kLeaseStamp, message_.lease_stamp);
  }
  message_.bytes = out_;
  return message_;
}

std::optional<RaftMessage> DecodeRaftMessage(std::string_view bytes) {
  const Fields fields(bytes);
  const std::uint64_t kind = std::min<std::uint64_t>(fields.number(MessageField::kKind), UINT8_MAX);
  const RaftMessage message{.kind = static_cast<RaftMessageKind>(kind),
                            .to = {fields.number(MessageField::kTo)},
                            .from = {fields.number(MessageField::kFrom)},
                            .term = {fields.number(MessageField::kTerm)},
                            .log_term = {fields.number(MessageField::kLogTerm)},
                            .index = {fields.number(MessageField::kIndex)},
                            .commit = {fields.number(MessageField::kCommit)},
                            .is_rejection = fields.number(MessageField::kRejection) != 0,
                            .hint = {fields.number(MessageField::kHint)},
                            .context = fields.bytes(MessageField::kContext),
                            .lease_stamp = fields.number(MessageField::kLeaseStamp),
                            .bytes = bytes};
  if (!fields.ok() || message.term.value > INT64_MAX || !HasValidPayload(message)) {
    return std::nullopt;
  }
  return message;
}

std::optional<EntryView> EntryReader::Next() {
  const std::optional<Field> field = TakeRepeated(rest_, MessageField::kEntry);
  return field ? DecodeEntry(field->bytes) : std::nullopt;
}

StateSnapshot SnapshotOf(const RaftMessage& message) {
  return DecodeSnapshot(message.bytes).value();
}

EntryKind EntryKindOf(const MembershipChange& change) {
  return change.transition == MembershipChange::Transition::kSimple ? EntryKind::kMembership
                                                                    : EntryKind::kJointMembership;
}

std::string Encode(const MembershipChange& change) {
  using enum MembershipChange::Transition;
  std::string out;
  if (change.transition == kSimple) {
    FIRN_CHECK(change.steps.size() == 1);
    PutNumber(out, ChangeField::kId, 0);
    PutNumber(out, ChangeField::kKind, change.steps.front().kind);
    PutNumber(out, ChangeField::kNode, change.steps.front().node.value);
    PutBytes(out, ChangeField::kContext, change.context);
    return out;
  }
  if (change.transition != kLeaveJoint) {
    PutNumber(out, JointChangeField::kTransition, change.transition == kJoint ? 1 : 2);
  }
  for (const MembershipChange::Step& step : change.steps) {
    PutLength(out, JointChangeField::kStep, 3 + VarintBytes(step.node.value));
    PutNumber(out, StepField::kKind, step.kind);
    PutNumber(out, StepField::kNode, step.node.value);
  }
  PutBytes(out, JointChangeField::kContext, change.context);
  return out;
}

Result<MembershipChange> DecodeMembershipChange(const EntryView& entry) {
  const Fields fields(entry.data);
  MembershipChange change{.context = std::string(fields.bytes(ChangeField::kContext))};
  const bool is_valid =
      entry.kind == EntryKind::kMembership
          ? AddStep(fields.number(ChangeField::kKind), fields.number(ChangeField::kNode), change)
          : DecodeJointChange(entry.data, change);
  if (!fields.ok() || !is_valid) {
    return Error{ErrorCode::kCorruption,
                 "entry " + std::to_string(entry.index.value) + " is not a membership change"};
  }
  return change;
}

}  // namespace firn
