#include "CCrypt.h"

#include <crypt.h>
#include <stdlib.h>
#include <string.h>

bool apus_crypt(const char *password, const char *setting, uint8_t *hash, size_t count) {
    struct crypt_data *state = calloc(1, sizeof *state);
    if (state == NULL) return false;
    const char *text = crypt_r(password, setting, state);
    bool is_hashed = text != NULL && strlen(text) == count;
    if (is_hashed) memcpy(hash, text, count);
    free(state);
    return is_hashed;
}
