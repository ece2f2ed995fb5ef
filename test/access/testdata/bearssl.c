// This program is a device whose TLS buffer holds SIZE bytes of plaintext. It trusts the EC key of
// the certificate (DER) on its standard input. It sends REQUEST to 127.0.0.1, and prints the answer
// up to the first two tildes in a row.
//
// Usage: bearssl PORT SIZE REQUEST
#include <arpa/inet.h>
#include <bearssl/bearssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int read_socket(void *fd, unsigned char *data, size_t size) {
	ssize_t n = read(*(int *)fd, data, size);
	return n > 0 ? n : -1;
}

static int write_socket(void *fd, const unsigned char *data, size_t size) {
	return write(*(int *)fd, data, size);
}

int main(int argc, char **argv) {
	if (argc != 4) {
		return 2;
	}

	unsigned char der[4096];
	br_x509_decoder_context certificate;
	br_x509_knownkey_context pinned;
	br_x509_decoder_init(&certificate, NULL, NULL);
	br_x509_decoder_push(&certificate, der, fread(der, 1, sizeof der, stdin));
	br_x509_knownkey_init_ec(&pinned, &br_x509_decoder_get_pkey(&certificate)->key.ec, BR_KEYTYPE_SIGN);

	// BearSSL derives max_fragment_length from the size of its buffer.
	size_t size = atoi(argv[2]) + BR_SSL_BUFSIZE_INPUT - 16384;
	br_ssl_client_context client;
	br_x509_minimal_context unused;
	br_ssl_client_init_full(&client, &unused, NULL, 0);
	br_ssl_engine_set_x509(&client.eng, &pinned.vtable);
	br_ssl_engine_set_buffer(&client.eng, malloc(size), size, 0);
	br_ssl_client_reset(&client, NULL, 0);

	struct sockaddr_in node = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[1])), .sin_addr = {htonl(INADDR_LOOPBACK)}};
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	if (connect(fd, (struct sockaddr *)&node, sizeof node) != 0) {
		perror("connect");
		return 1;
	}

	br_sslio_context io;
	br_sslio_init(&io, &client.eng, read_socket, &fd, write_socket, &fd);
	br_sslio_write_all(&io, argv[3], strlen(argv[3]));
	br_sslio_flush(&io);
	for (char c, last = 0; br_sslio_read(&io, &c, 1) == 1; last = c) {
		putchar(c);
		if (c == '~' && last == '~') {
			return 0;
		}
	}
	fprintf(stderr, "BearSSL has error %d\n", br_ssl_engine_last_error(&client.eng));
	return 1;
}
