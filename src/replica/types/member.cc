// SPDX-License-Identifier: Apache-2.0

#include "replica/types/member.h"

#include "base/coding.h"
#include "replica/types/peer_message.h"

namespace firn {

Member TakeMember(Decoder& in) {
  Member member;
  member.directory = in.String();
  member.peer_address = in.String();
  member.client_address = in.String();
  return member;
}

void TakeUrls(Decoder& in, Member& member) {
  member.peer_urls = in.String();
  if (!member.peer_urls.empty()) {
    member.name = in.String();
    member.wants_vote = in.Little<std::uint8_t>() != 0;
  }
}

void PutMember(std::string& out, const Member& member, bool with_urls) {
  PutString(out, member.directory);
  PutString(out, member.peer_address);
  PutString(out, member.client_address);
  if (with_urls) {
    PutString(out, member.peer_urls);
  }
  if (!member.peer_urls.empty()) {
    PutString(out, member.name);
    out.push_back(member.wants_vote ? '\1' : '\0');
  }
}

std::string Encode(const Member& member) {
  std::string out;
  PutMember(out, member, !member.peer_urls.empty());
  return out;
}

Result<Member> DecodeMember(std::string_view bytes) {
  Decoder in(bytes);
  Member member = TakeMember(in);
  if (in.ok() && !in.done()) {
    TakeUrls(in, member);
  }
  if (!in.ok() || !in.done()) {
    return MalformedMessage("member record", bytes);
  }
  return member;
}

}  // namespace firn
