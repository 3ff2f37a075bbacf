package registry.consul;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import org.apache.commons.io.function.IOBiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * A reader for BoltDB files. Consul stores its Raft log in this format. The file is a B+ tree: branch pages point to
 * other pages, and leaf pages contain the keys and values. See page.go and db.go in go.etcd.io/bbolt.
 */
record BoltFile(FileChannel file, Path path, Meta meta) implements AutoCloseable {
    private static final int MAGIC = 0xED0CDAED;
    private static final int VERSION = 2;
    private static final int MAX_PAGE_BYTES = 1 << 30;

    private static final int PAGE_FLAGS_OFFSET = 8;
    private static final int PAGE_COUNT_OFFSET = 10;
    private static final int PAGE_OVERFLOW_OFFSET = 12;
    private static final int PAGE_HEADER_BYTES = 16;
    private static final int BRANCH_PAGE = 1;
    private static final int LEAF_PAGE = 2;

    private static final int META_VERSION_OFFSET = 4;
    private static final int META_PAGE_SIZE_OFFSET = 8;
    private static final int META_ROOT_OFFSET = 16;
    private static final int META_TRANSACTION_OFFSET = 48;
    private static final int META_CHECKSUM_OFFSET = 56;
    private static final int META_BYTES = 64;

    private static final int BRANCH_CHILD_OFFSET = 8;
    private static final int LEAF_POSITION_OFFSET = 4;
    private static final int LEAF_KEY_SIZE_OFFSET = 8;
    private static final int LEAF_VALUE_SIZE_OFFSET = 12;
    private static final int ELEMENT_BYTES = 16;
    private static final int BUCKET_ELEMENT = 1;

    private static final int BUCKET_HEADER_BYTES = 16;

    private record Meta(int pageSize, long root, long transaction) {}

    /** Opens the file for reading. */
    static BoltFile open(Path path) throws IOException {
        FileChannel file = FileChannel.open(path, StandardOpenOption.READ);
        try {
            return new BoltFile(file, path, readNewestMeta(file, path));
        } catch (IOException | RuntimeException e) {
            file.close();
            throw e;
        }
    }

    /** Returns the valid meta page with the highest transaction ID. BoltDB writes the two meta pages alternately. */
    private static Meta readNewestMeta(FileChannel file, Path path) throws IOException {
        Meta newest = null;
        // The offset of the second meta page depends on the page size. The first meta page records
        // that size but may be corrupt, so try each common page size.
        for (long offset : new long[] {0, 1 << 12, 1 << 13, 1 << 14, 1 << 16}) {
            Meta meta = offset + PAGE_HEADER_BYTES + META_BYTES > file.size() ? null : readMeta(file, path, offset);
            if (meta != null && (newest == null || meta.transaction > newest.transaction)) {
                newest = meta;
            }
        }
        if (newest == null) {
            throw new IOException(path + " is not a BoltDB file, or its meta pages are corrupt");
        }
        return newest;
    }

    private static @Nullable Meta readMeta(FileChannel file, Path path, long offset) throws IOException {
        ByteBuffer in = read(file, path, offset + PAGE_HEADER_BYTES, META_BYTES);
        if (in.getInt(0) != MAGIC || in.getInt(META_VERSION_OFFSET) != VERSION) {
            return null;
        }
        // The checksum is FNV-1a over the preceding fields.
        long sum = 0xcbf29ce484222325L;
        for (int i = 0; i < META_CHECKSUM_OFFSET; i++) {
            sum = (sum ^ Byte.toUnsignedInt(in.get(i))) * 0x100000001b3L;
        }
        return sum == in.getLong(META_CHECKSUM_OFFSET)
                ? new Meta(
                        in.getInt(META_PAGE_SIZE_OFFSET),
                        in.getLong(META_ROOT_OFFSET),
                        in.getLong(META_TRANSACTION_OFFSET))
                : null;
    }

    /**
     * Passes each key and value of a top-level bucket to {@code visitor}, in the lexicographic order of the keys. Does
     * nothing if the bucket does not exist.
     */
    void forEach(String bucket, IOBiConsumer<byte[], byte[]> visitor) throws IOException {
        byte[] name = bucket.getBytes(StandardCharsets.UTF_8);
        var seen = new HashSet<Long>();
        walk(page(meta.root), seen, (key, value, isBucket) -> {
            if (isBucket && Arrays.equals(key, name)) {
                ByteBuffer in = ByteBuffer.wrap(value).order(ByteOrder.LITTLE_ENDIAN);
                long root = in.getLong(0);
                // A small bucket is stored inline, as a page that follows the bucket header.
                ByteBuffer first = root == 0
                        ? in.slice(BUCKET_HEADER_BYTES, value.length - BUCKET_HEADER_BYTES)
                                .order(ByteOrder.LITTLE_ENDIAN)
                        : page(root);
                walk(first, seen, (k, v, inner) -> visitor.accept(k, v));
            }
        });
    }

    private interface ElementVisitor {
        void element(byte[] key, byte[] value, boolean isBucket) throws IOException;
    }

    private void walk(ByteBuffer page, Set<Long> seen, ElementVisitor elements) throws IOException {
        int flags = page.getShort(PAGE_FLAGS_OFFSET);
        int count = Short.toUnsignedInt(page.getShort(PAGE_COUNT_OFFSET));
        try {
            for (int i = 0; i < count; i++) {
                int offset = PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
                if (flags == BRANCH_PAGE) {
                    long child = page.getLong(offset + BRANCH_CHILD_OFFSET);
                    if (!seen.add(child)) {
                        throw new IOException(path + " is corrupt: page " + child + " is referenced twice");
                    }
                    walk(page(child), seen, elements);
                } else if (flags == LEAF_PAGE) {
                    int from = offset + page.getInt(offset + LEAF_POSITION_OFFSET);
                    int keyBytes = page.getInt(offset + LEAF_KEY_SIZE_OFFSET);
                    elements.element(
                            bytes(page, from, keyBytes),
                            bytes(page, from + keyBytes, page.getInt(offset + LEAF_VALUE_SIZE_OFFSET)),
                            page.getInt(offset) == BUCKET_ELEMENT);
                } else {
                    throw new IOException(path + " is corrupt: unexpected page type " + flags);
                }
            }
        } catch (IndexOutOfBoundsException | NegativeArraySizeException e) {
            throw new IOException(path + " is corrupt: an entry extends beyond its page", e);
        }
    }

    private static byte[] bytes(ByteBuffer page, int from, int length) {
        Objects.checkFromIndexSize(from, length, page.limit());
        var bytes = new byte[length];
        page.get(from, bytes);
        return bytes;
    }

    /** Reads a page and its overflow pages. */
    private ByteBuffer page(long id) throws IOException {
        long offset = id * meta.pageSize;
        long overflow = Integer.toUnsignedLong(
                read(file, path, offset, PAGE_HEADER_BYTES).getInt(PAGE_OVERFLOW_OFFSET));
        long length = (overflow + 1) * meta.pageSize;
        if (length > MAX_PAGE_BYTES) {
            throw new IOException(
                    path + " is corrupt: a page header specifies an invalid length of " + length + " bytes");
        }
        return read(file, path, offset, (int) length);
    }

    private static ByteBuffer read(FileChannel file, Path path, long offset, int length) throws IOException {
        if (offset < 0 || offset + length > file.size()) {
            throw new EOFException(path + " is truncated");
        }
        ByteBuffer buffer = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
        while (buffer.hasRemaining()) {
            if (file.read(buffer, offset + buffer.position()) < 0) {
                throw new EOFException(path + " is truncated");
            }
        }
        return buffer.flip();
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
