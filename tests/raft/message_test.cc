// SPDX-License-Identifier: Apache-2.0
#include "raft/message.h"

#include <gtest/gtest.h>

#include <set>

namespace firn::message_test {
namespace {

// Spaces are for the reader.
std::string FromHex(std::string text) {
  std::erase(text, ' ');
  std::string bytes;
  for (std::size_t at = 0; at < text.size(); at += 2) {
    bytes += static_cast<char>(std::stoi(text.substr(at, 2), nullptr, 16));
  }
  return bytes;
}

// Recorded from the core of release 0.2.0-pre: an election, a write, a read, a new learner with its
// snapshot, and a transfer.
constexpr const char* kReleased[] = {
    "08111002180120022801300140004a0a12080a0228001000180050005800",
    "08121001180220022800300040004a0a12080a0228001000180050005800",
    "08051002180120022801300140004a0a12080a0228001000180050005800",
    "08061001180220022800300040004a0a12080a0228001000180050005800",
    "0803100218012002280130013a0608001002180240014a0a12080a0228001000180050005800",
    "08041001180220022800300240004a0a12080a0228001000180050005800",
    "08031002180120022802300240024a0a12080a0228001000180050005800",
    "0803100218012002280230023a0908001002180322017840024a0a12080a0228001000180050005800",
    "080f100118022000280030003a0908001000180022017240004a0a12080a0228001000180050005800",
    "08081002180120022800300040034a0a12080a0228001000180050005800620172",
    "08091001180220022800300040004a0a12080a0228001000180050005800620172",
    "0810100218012002280030033a0908001000180022017240004a0a12080a0228001000180050005800",
    ("0803100218012002280230033a1108011002180422090800100318032201"
     "6d40034a0a12080a0228001000180050005800"),
    "08081002180120022800300040044a0a12080a0228001000180050005800",
    "08091001180220022800300040004a0a12080a0228001000180050005800",
    "08071003180120022800300040004a130a0173120e0a0808010802100328001004180250005800",
    "080e1002180120022800300040004a0a12080a0228001000180050005800",
    ("08051001180220032802300440004a0a12080a0228001000180050005800"
     "621043616d706169676e5472616e73666572"),
};

TEST(RaftWire, HasTheBytesOfEarlierReleases) {
  std::set<RaftMessageKind> kinds;
  for (const char* hex : kReleased) {
    const std::string bytes = FromHex(hex);
    const RaftMessage message = DecodeRaftMessage(bytes).value();
    std::string buffer;
    MessageWriter writer(message, buffer);
    for (EntryReader entries(message); const auto entry = entries.Next();) {
      writer.Add(*entry);
    }
    const bool has_snapshot = message.kind == RaftMessageKind::kSnapshot;
    const StateSnapshot snapshot{{4}, {2}, {.voters = {{1}, {2}}, .learners = {{3}}}, "s"};
    EXPECT_EQ(writer.Finish(has_snapshot ? &snapshot : nullptr).bytes, bytes) << hex;
    EXPECT_TRUE(!has_snapshot || SnapshotOf(message) == snapshot);
    kinds.insert(message.kind);
  }
  EXPECT_EQ(kinds.size(), 12U);
}

TEST(RaftWire, SkipsUnknownFields) { EXPECT_TRUE(DecodeRaftMessage(FromHex("0808 6801 720100"))); }

TEST(RaftWire, RefusesWhatNoPeerSends) {
  for (const char* hex : {
           "",
           "ff",
           "0808 0d00",
           "0808 6205",  // Not protobuf.
           "0802",
           "088802",                       // A proposal, an unknown kind.
           "0808 20ffffffffffffffffff01",  // A term that cannot grow.
           "080f",
           "0810",                          // Reads without a context.
           "0803 2001 3a04 10011802",       // A gap.
           "0803 2001 3a04 10021801",       // An entry of a later term.
           "0803 2002 2802 3a04 10011801",  // A falling term.
           "0803 2001 3a06 080310011801",   // An unknown kind of entry.
           "0803 2001 3a01 ff",             // A damaged entry.
           "0807",                          // A snapshot without voters.
           "0807 4a01 ff",
           "0807 4a03 1201ff",
           "0807 4a05 12030a01ff",                            // Damaged ones.
           "0807 4a11 120f 0a020801 10ffffffffffffffffff01",  // An index that cannot grow.
       }) {
    EXPECT_FALSE(DecodeRaftMessage(FromHex(hex))) << hex;
  }
}

TEST(MembershipEntry, HasStableBytes) {
  using enum MembershipChange::Kind;
  using enum MembershipChange::Transition;
  for (const auto& [change, hex] : std::vector<std::pair<MembershipChange, const char*>>{
           {{{{kAddLearner, {3}}}, kSimple, "m"}, "08001003180322016d"},
           {{{{kAddVoter, {4}}, {kRemove, {2}}}, kJoint}, "0801 120408001004 120408011002"},
           {{{}, kEnterJoint, "m"}, "0802 1a016d"},
           {{{}, kLeaveJoint}, ""}}) {
    const std::string bytes = FromHex(hex);
    EXPECT_EQ(Encode(change), bytes);
    EXPECT_EQ(DecodeMembershipChange({.kind = EntryKindOf(change), .data = bytes}).value(), change);
  }
}

TEST(MembershipEntry, IsRefusedWhenDamaged) {
  for (const char* hex : {"ff", "1004"}) {
    EXPECT_FALSE(DecodeMembershipChange({.kind = EntryKind::kMembership, .data = FromHex(hex)}));
  }
  for (const char* hex : {"ff", "0803", "0801 1201ff", "0801 12020804", "12021001"}) {
    EXPECT_FALSE(
        DecodeMembershipChange({.kind = EntryKind::kJointMembership, .data = FromHex(hex)}))
        << hex;
  }
}

}  // namespace
}  // namespace firn::message_test
