// SPDX-License-Identifier: Apache-2.0
//
// The seal is an HMAC-SHA256 of all other fields, truncated to 16 bytes.

#include "server/firn/page_token.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/random.h"

namespace firn::server {

namespace {

constexpr char kVersion = 1;
constexpr std::size_t kHeadBytes = 1 + 4 * sizeof(std::uint64_t);
constexpr std::uint64_t kServesRelaysBit = std::uint64_t{1} << 63;

bool HasTokenLayout(std::string_view bytes) {
  return bytes.size() >= kHeadBytes + PageTokenSeal::kMacBytes && bytes.front() == kVersion;
}

}  // namespace

NodeId RelayTargetOf(std::string_view token) {
  if (!HasTokenLayout(token)) {
    return {};
  }
  Decoder decoder(token.substr(1));
  const NodeId node{decoder.Little<std::uint64_t>()};
  return (decoder.Little<std::uint64_t>() & kServesRelaysBit) != 0 ? node : NodeId{};
}

PageTokenSeal::PageTokenSeal() : keyed_(nullptr, EVP_MAC_CTX_free) {
  const std::unique_ptr<EVP_MAC, void (*)(EVP_MAC*)> hmac(EVP_MAC_fetch(nullptr, "HMAC", nullptr),
                                                          EVP_MAC_free);
  FIRN_CHECK(hmac != nullptr);
  keyed_.reset(EVP_MAC_CTX_new(hmac.get()));
  const std::array key{EntropySeed(), EntropySeed(), EntropySeed(), EntropySeed()};
  std::string digest = "SHA256";
  const std::array parameters{
      OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
      OSSL_PARAM_construct_end()};
  const bool is_keyed =
      keyed_ != nullptr &&
      EVP_MAC_init(keyed_.get(), reinterpret_cast<const unsigned char*>(key.data()), sizeof key,
                   parameters.data()) == 1;
  FIRN_CHECK(is_keyed);
}

// The head has a fixed length, so the concatenation is unambiguous.
PageTokenSeal::Mac PageTokenSeal::MacOf(std::string_view head, std::string_view last_key) const {
  const MacContext context(EVP_MAC_CTX_dup(keyed_.get()), EVP_MAC_CTX_free);
  const auto update = [&context](std::string_view part) {
    return EVP_MAC_update(context.get(), reinterpret_cast<const unsigned char*>(part.data()),
                          part.size()) == 1;
  };
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
  std::size_t length = 0;
  const bool is_made = context != nullptr && update(head) && update(last_key) &&
                       EVP_MAC_final(context.get(), digest.data(), &length, digest.size()) == 1;
  FIRN_CHECK(is_made && length >= kMacBytes, length);
  Mac mac;
  std::copy_n(digest.begin(), kMacBytes, mac.begin());
  return mac;
}

std::string PageTokenSeal::Seal(const PageToken& token) const {
  std::string bytes(1, kVersion);
  PutLittle(bytes, token.node.value);
  PutLittle(bytes, token.pin | kServesRelaysBit);
  PutLittle(bytes, token.revision);
  PutLittle(bytes, token.query);
  const Mac mac = MacOf(bytes, token.last_key);
  bytes.append(reinterpret_cast<const char*>(mac.data()), mac.size());
  return bytes += token.last_key;
}

PageTokenSeal::Opened PageTokenSeal::Open(std::string_view bytes) const {
  if (!HasTokenLayout(bytes)) {
    return {};
  }
  const std::string_view last_key = bytes.substr(kHeadBytes + kMacBytes);
  Decoder decoder(bytes.substr(1, kHeadBytes - 1));
  PageToken token;
  token.node = {decoder.Little<std::uint64_t>()};
  token.pin = decoder.Little<std::uint64_t>() & ~kServesRelaysBit;
  token.revision = decoder.Little<std::uint64_t>();
  token.query = decoder.Little<std::uint64_t>();
  const Mac mac = MacOf(bytes.substr(0, kHeadBytes), last_key);
  Opened opened{.is_token = true, .node = token.node, .token = std::nullopt};
  if (CRYPTO_memcmp(mac.data(), bytes.data() + kHeadBytes, kMacBytes) == 0) {
    token.last_key = last_key;
    opened.token = std::move(token);
  }
  return opened;
}

}  // namespace firn::server
