// SPDX-License-Identifier: Apache-2.0
#include "server/service/request_key.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "base/random.h"
#include "server/usage/load_sampler.h"

namespace firn::server {
namespace {

using google::protobuf::FieldDescriptor;

// Locks and elections call their prefix "name".
bool IsKeyField(const FieldDescriptor& field) {
  static constexpr std::array<std::string_view, 5> kNames = {"key", "keys", "start", "prefix",
                                                             "name"};
  return field.type() == FieldDescriptor::TYPE_BYTES &&
         std::ranges::find(kNames, field.name()) != kNames.end();
}

int DrawIndex(int count) {
  static constinit thread_local std::uint64_t state = 0;
  return static_cast<int>(SplitMix64(state) % static_cast<std::uint64_t>(count));
}

std::string KeyInField(const google::protobuf::Message& message, const FieldDescriptor& field) {
  const bool is_message = field.type() == FieldDescriptor::TYPE_MESSAGE;
  if (!is_message && !IsKeyField(field)) {
    return {};
  }
  const google::protobuf::Reflection& fields = *message.GetReflection();
  std::string scratch;
  if (!field.is_repeated()) {
    if (!fields.HasField(message, &field)) {
      return {};
    }
    return is_message ? KeyOfRequest(fields.GetMessage(message, &field))
                      : fields.GetStringReference(message, &field, &scratch)
                            .substr(0, LoadSampler::kNameBytesMax);
  }
  const int count = fields.FieldSize(message, &field);
  if (count == 0) {
    return {};
  }
  return is_message ? KeyOfRequest(fields.GetRepeatedMessage(message, &field, DrawIndex(count)))
                    : fields.GetRepeatedStringReference(message, &field, DrawIndex(count), &scratch)
                          .substr(0, LoadSampler::kNameBytesMax);
}

}  // namespace

std::string KeyOfRequest(const google::protobuf::Message& request) {
  const google::protobuf::Descriptor& type = *request.GetDescriptor();
  std::string key;
  for (int i = 0; i < type.field_count() && key.empty(); ++i) {
    key = KeyInField(request, *type.field(i));
  }
  return key;
}

}  // namespace firn::server
