// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/cipher.h"

#include "archive/encryption/openssl_exit.h"

#ifdef FIRN_WITHOUT_OPENSSL

namespace firn::encryption {
namespace {

Error WithoutOpenSsl() {
  return {ErrorCode::kUnsupported,
          "Firn was built without encryption: install libssl-dev, and build it again"};
}

}  // namespace

Result<std::string> SecureRandom(std::size_t) { return WithoutOpenSsl(); }
Result<std::string> HmacSha256(std::string_view, std::string_view) { return WithoutOpenSsl(); }
Result<std::unique_ptr<Aead>> Aead::Create(std::string_view) { return WithoutOpenSsl(); }

}  // namespace firn::encryption

#else

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <array>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn::encryption {
namespace {

unsigned char* Octets(char* bytes) { return reinterpret_cast<unsigned char*>(bytes); }
const unsigned char* Octets(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

Result<void> CheckOpenSsl(bool has_succeeded, std::string_view algorithm) {
  if (has_succeeded) {
    return {};
  }
  const char* reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return Error{ErrorCode::kUnsupported, "OpenSSL failed to run " + std::string(algorithm) + ": " +
                                            (reason != nullptr ? reason : "unknown reason")};
}

class AesGcm final : public Aead {
 public:
  Result<void> SetSecret(std::string_view secret) {
    return Check(context_ != nullptr && EVP_EncryptInit_ex(context_.get(), EVP_aes_256_gcm(),
                                                           nullptr, Octets(secret), nullptr) == 1);
  }

  Result<void> Seal(std::uint64_t nonce, std::string_view text, char* out) override {
    char* const tag = out + text.size();
    return Check(Transform(nonce, text, out, /*encrypts=*/true) && Finish(tag) &&
                 EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1);
  }

  Result<bool> Open(std::uint64_t nonce, std::span<char> sealed) override {
    const std::string_view text(sealed.data(), sealed.size() - kTagBytes);
    char* const tag = sealed.data() + text.size();
    FIRN_TRY(Check(Transform(nonce, text, sealed.data(), /*encrypts=*/false) &&
                   EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, tag) == 1));
    if (Finish(tag)) {
      return true;
    }
    ERR_clear_error();  // TLS on this thread would mistake the error for its own.
    return false;
  }

 private:
  static Result<void> Check(bool has_succeeded) {
    return CheckOpenSsl(has_succeeded, "AES-256-GCM");
  }

  bool Transform(std::uint64_t nonce, std::string_view in, char* out, bool encrypts) {
    std::array<unsigned char, 12> vector{};
    StoreLittle(vector.data(), nonce);
    int written = 0;
    return EVP_CipherInit_ex(context_.get(), nullptr, nullptr, nullptr, vector.data(),
                             encrypts ? 1 : 0) == 1 &&
           (in.empty() || EVP_CipherUpdate(context_.get(), Octets(out), &written, Octets(in),
                                           static_cast<int>(in.size())) == 1);
  }

  bool Finish(char* end) {
    int written = 0;  // Always 0 for GCM.
    return EVP_CipherFinal_ex(context_.get(), Octets(end), &written) == 1;
  }

  const std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> context_{EVP_CIPHER_CTX_new(),
                                                                            EVP_CIPHER_CTX_free};
};

[[gnu::constructor(kBeforeProgramInitializers)]] void KeepCiphersDuringExit() {
  KeepOpenSslDuringExit();
}

}  // namespace

Result<std::string> SecureRandom(std::size_t bytes) {
  std::string random(bytes, '\0');
  FIRN_TRY(CheckOpenSsl(RAND_bytes(Octets(random.data()), static_cast<int>(bytes)) == 1,
                        "its random generator"));
  return random;
}

Result<std::string> HmacSha256(std::string_view secret, std::string_view message) {
  std::string digest(kSecretBytes, '\0');
  FIRN_TRY(
      CheckOpenSsl(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
                        Octets(message), message.size(), Octets(digest.data()), nullptr) != nullptr,
                   "HMAC-SHA-256"));
  return digest;
}

Result<std::unique_ptr<Aead>> Aead::Create(std::string_view secret) {
  FIRN_CHECK(secret.size() == kSecretBytes);
  auto aead = std::make_unique<AesGcm>();
  FIRN_TRY(aead->SetSecret(secret));
  return {std::move(aead)};
}

}  // namespace firn::encryption

#endif
