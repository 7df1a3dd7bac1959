// SPDX-License-Identifier: Apache-2.0
#include "server/service/relay_envelope.h"

#include <cstdint>
#include <iterator>
#include <utility>

#include "base/coding.h"

namespace firn::server {
namespace {

// A head has a length, so that later releases can append fields.
std::string WithHeadLength(std::string_view fields) {
  std::string head;
  PutString(head, fields);
  return head;
}

std::string TakeHeadFields(std::string& bytes) {
  Decoder in(bytes);
  std::string fields(in.String());
  bytes.erase(0, bytes.size() - in.rest().size());
  return fields;
}

}  // namespace

std::string EncodeRelayHead(const RelayRequestHead& head) {
  std::string fields;
  PutString(fields, head.path);
  PutString(fields, head.credentials.token);
  PutString(fields, head.credentials.certificate_name);
  PutString(fields, head.credentials.address);
  return WithHeadLength(fields);
}

std::string EncodeRelayHead(const rpc::RpcStatus& status) {
  std::string fields;
  PutLittle(fields, static_cast<std::uint8_t>(status.code));
  PutVarint(fields, static_cast<std::uint64_t>(status.cause));
  PutString(fields, status.message);
  PutVarint(fields, status.trailers.size());
  for (const auto& [name, value] : status.trailers) {
    PutString(fields, name);
    PutString(fields, value);
  }
  return WithHeadLength(fields);
}

// A member relays only calls that it has admitted.
std::optional<RelayRequestHead> TakeRelayRequestHead(std::string& bytes) {
  const std::string fields = TakeHeadFields(bytes);
  Decoder in(fields);
  RelayRequestHead head{.path = std::string(in.String()),
                        .credentials = {.token = std::string(in.String()),
                                        .certificate_name = std::string(in.String()),
                                        .address = std::string(in.String()),
                                        .is_trusted = true}};
  return in.ok() ? std::optional(std::move(head)) : std::nullopt;
}

// A cause of a later release has no name here, so the client acts on the reason. A relayed call
// writes nothing, so its effect is always the same.
std::optional<rpc::RpcStatus> TakeRelayResponseHead(std::string& bytes) {
  const std::string fields = TakeHeadFields(bytes);
  Decoder in(fields);
  const auto code = static_cast<rpc::RpcCode>(in.Little<std::uint8_t>());
  const std::uint64_t cause = in.Varint();
  rpc::RpcStatus status = rpc::Refused(
      code, cause < std::size(rpc::kCauses) ? static_cast<rpc::Cause>(cause) : rpc::Cause{},
      std::string(in.String()));
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    const std::string_view name = in.String();
    status.trailers.emplace_back(name, in.String());
  }
  const bool is_valid = in.ok() && code <= rpc::RpcCode::kUnauthenticated;
  return is_valid ? std::optional(std::move(status)) : std::nullopt;
}

}  // namespace firn::server
