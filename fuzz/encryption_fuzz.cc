// SPDX-License-Identifier: Apache-2.0
//
// Tries each input as a key file, an encrypted backup, a key object, and a patch to an encrypted
// object. A read must return the original text or fail.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "archive/encryption/encrypted_stream.h"
#include "archive/encryption/encryption_testing.h"
#include "archive/stores/objects.h"
#include "archive/stores/testing/faulty_object_store.h"
#include "base/check.h"
#include "base/coding.h"

namespace firn::encryption {
namespace {

void ReadPatchedObject(Decoder in) {
  const auto bucket = std::make_shared<FaultyObjectStore>();
  const auto store = WithTestKey(bucket, 1);
  const std::string text = RandomContent(1, in.Little<std::uint16_t>());
  const std::size_t offset = in.Little<std::uint16_t>();
  const std::size_t length = in.Little<std::uint16_t>();
  PutBytes(*store, "a", text).value();
  const std::string sealed = GetAll(*bucket, "a").value();
  const std::size_t start = in.Little<std::uint16_t>() % (sealed.size() + 1);
  const std::size_t removed = in.Little<std::uint16_t>();
  const std::string patched = std::string(sealed).replace(start, removed, in.rest());
  PutBytes(*bucket, "a", patched).value();
  FIRN_CHECK(GetAll(*store, "a").has_value() == (patched == sealed));
  const Result<std::string> range = store->Get("a", offset, length);
  FIRN_CHECK(range ? *range == text.substr(std::min(offset, text.size()), length)
                   : patched != sealed);
}

void FuzzEncryption(std::string_view input) {
  const Result<std::string> secret = ParseKeyFile(input);
  FIRN_CHECK(!secret || secret->size() == kSecretBytes);
  FIRN_CHECK(!WrappedKey::Open(TestKey(), "a", input));
  const std::string head =
      StreamEncryptor::Create(TestKey(), "", SeededSource(1))->Update("").value();
  for (const std::string& start : {std::string(), head}) {
    StreamDecryptor decryptor(TestKey(), "");
    FIRN_CHECK(!decryptor.Update(start + std::string(input)) || !decryptor.Finish());
  }
  ReadPatchedObject(Decoder(input));
}

}  // namespace
}  // namespace firn::encryption

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  firn::encryption::FuzzEncryption({reinterpret_cast<const char*>(data), size});
  return 0;
}
