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

RequestKey KeyInBytes(const FieldDescriptor& field, const std::string& bytes) {
  const bool is_keyspace = field.name() == "name" && field.file()->package() == "firn.v1";
  RequestKey found;
  (is_keyspace ? found.keyspace : found.key).assign(bytes, 0, LoadSampler::kNameBytesMax);
  return found;
}

RequestKey KeyInField(const google::protobuf::Message& message, const FieldDescriptor& field) {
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
                      : KeyInBytes(field, fields.GetStringReference(message, &field, &scratch));
  }
  const int count = fields.FieldSize(message, &field);
  if (count == 0) {
    return {};
  }
  return is_message ? KeyOfRequest(fields.GetRepeatedMessage(message, &field, DrawIndex(count)))
                    : KeyInBytes(field, fields.GetRepeatedStringReference(
                                            message, &field, DrawIndex(count), &scratch));
}

}  // namespace

// A field "keyspace" qualifies the key that follows it in the same message.
RequestKey KeyOfRequest(const google::protobuf::Message& request) {
  const google::protobuf::Descriptor& type = *request.GetDescriptor();
  std::string keyspace;
  RequestKey found;
  for (int i = 0; i < type.field_count() && found.key.empty() && found.keyspace.empty(); ++i) {
    found = KeyInField(request, *type.field(i));
    if (type.field(i)->name() == "keyspace") {
      keyspace.swap(found.keyspace);
    }
  }
  if (!keyspace.empty()) {
    found.keyspace.swap(keyspace);
  }
  return found;
}

}  // namespace firn::server
