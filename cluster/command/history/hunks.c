/* hunks_append marks the lines that are removed or added, in three stages, and then prints them:
 *
 *   1. Equal lines at the start and the end stay, and a line that the other text lacks is marked.
 *      For most edits, that leaves little or nothing to search.
 *   2. The other lines are searched for the shortest edit, with the linear-space method of E. Myers,
 *      "An O(ND) Difference Algorithm and Its Variations" (1986).
 *   3. Where equal lines allow several results, the marks are moved to the one that reads best. */
#include "cluster/command/history/hunks.h"

#include "proto/base/arena.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"

#define CONTEXT_LINES 3
/* A search that has tried this many edits from both ends takes its best partial result. Otherwise,
 * two unrelated texts would need quadratic time. */
#define SEARCH_EDITS_MAX 4096

enum { BEFORE, AFTER, SIDE_COUNT };

struct text {
    struct bytes content;
    int count;       /* of lines */
    int *starts;     /* the offset of each line, and then the size of the text */
    bool *is_marked; /* for each line, and false for the indexes -1 and count */
    /* The lines that stage 2 searches: their indexes, and a number that equal lines share. */
    int searched_count, *searched, *kinds;
};

static struct bytes line_at(const struct text *text, int index)
{
    return bytes_of(text->content.data + text->starts[index],
                    (size_t)(text->starts[index + 1] - text->starts[index]));
}

/* A line includes its newline, so a last line without one differs from the same line with one. */
static int end_of_line(struct bytes content, int start)
{
    const uint8_t *end = memchr(content.data + start, '\n', content.size - (size_t)start);
    return end ? (int)(end + 1 - content.data) : (int)content.size;
}

static struct text text_of(struct bytes content, struct arena *arena)
{
    struct text text = {.content = content};
    CHECK(content.size < (size_t)1 << 30U);
    for (int at = 0; at < (int)content.size; at = end_of_line(content, at))
        text.count++;
    text.starts = ARENA_NEW_ARRAY(arena, int, (size_t)text.count + 1);
    text.is_marked = ARENA_NEW_ARRAY(arena, bool, (size_t)text.count + 2) + 1;
    for (int i = 0; i < text.count; i++)
        text.starts[i + 1] = end_of_line(content, text.starts[i]);
    return text;
}

/* ---- stage 1: the lines that need a search ---- */

/* A slot of a hash table of the different lines. Its index is the kind of these lines. */
struct line_kind {
    int first;    /* the index of one such line */
    uint8_t side; /* that has the line first */
    bool is_in[SIDE_COUNT];
};

static int find_kind(const struct text *texts, struct line_kind *table, size_t mask, int side,
                     int index)
{
    struct bytes line = line_at(&texts[side], index);
    for (size_t at = hash_bytes(0, line) & mask;; at = (at + 1) & mask) {
        struct line_kind *kind = &table[at];
        if (!kind->is_in[BEFORE] && !kind->is_in[AFTER])
            *kind = (struct line_kind){.first = index, .side = (uint8_t)side};
        else if (!bytes_equal(line, line_at(&texts[kind->side], kind->first)))
            continue;
        kind->is_in[side] = true;
        return (int)at;
    }
}

static void select_lines(struct text *texts, struct arena *arena)
{
    const struct text *old = &texts[BEFORE], *new = &texts[AFTER];
    int shorter = old->count < new->count ? old->count : new->count, head = 0, tail = 0;
    while (head < shorter && bytes_equal(line_at(old, head), line_at(new, head)))
        head++;
    while (head + tail < shorter &&
           bytes_equal(line_at(old, old->count - 1 - tail), line_at(new, new->count - 1 - tail)))
        tail++;
    size_t total = (size_t)(old->count - head - tail) + (size_t)(new->count - head - tail);
    size_t size = 1;
    while (size <= total + total / 2)
        size *= 2;
    struct line_kind *table = ARENA_NEW_ARRAY(arena, struct line_kind, size);
    for (int side = BEFORE; side < SIDE_COUNT; side++) {
        struct text *text = &texts[side];
        text->kinds = ARENA_NEW_ARRAY(arena, int, (size_t)(text->count - head - tail));
        text->searched = ARENA_NEW_ARRAY(arena, int, (size_t)(text->count - head - tail));
        for (int i = head; i < text->count - tail; i++)
            text->kinds[i - head] = find_kind(texts, table, size - 1, side, i);
    }
    for (int side = BEFORE; side < SIDE_COUNT; side++) {
        struct text *text = &texts[side];
        for (int i = head; i < text->count - tail; i++) {
            text->is_marked[i] = !table[text->kinds[i - head]].is_in[!side];
            text->searched[text->searched_count] = i;
            text->kinds[text->searched_count] = text->kinds[i - head];
            text->searched_count += !text->is_marked[i];
        }
    }
}

/* ---- stage 2: the shortest edit ----
 *
 * An edit is a path through a grid, from its upper left corner to its lower right one. A step in x
 * removes an old line, a step in y adds a new one, and a diagonal step keeps a line that both have.
 * The points with the same x - y form a *diagonal*. */

/* A part of the searched lines that is yet to be compared: [from, to) of each side. */
struct box {
    int from[SIDE_COUNT], to[SIDE_COUNT];
};

/* The paths with a given number of edits from one corner of a box. Their coordinates count from
 * that corner, so the backward search is the forward search of the reversed lines. */
struct front {
    const int *old, *new; /* the kinds of the lines at the corner */
    int direction;        /* 1 or -1 */
    int low, high;        /* the paths end on every other diagonal from low to high */
    int *reach;           /* by diagonal: the highest x of such a path */
};

/* Lets the paths of front have one more edit. They stay within a box of this width and height. */
static void advance(struct front *front, int width, int height)
{
    int low = front->low, high = front->high, *reach = front->reach;
    /* A path at the lower edge cannot add a line, and one at the right edge cannot remove one. */
    front->low += reach[low] - low < height ? -1 : 1;
    front->high += reach[high] < width ? 1 : -1;
    reach[low - 2] = reach[high + 2] = -1;
    for (int diagonal = front->low; diagonal <= front->high; diagonal += 2) {
        int x = reach[diagonal - 1] < reach[diagonal + 1] ? reach[diagonal + 1]
                                                          : reach[diagonal - 1] + 1;
        int end = width < height + diagonal ? width : height + diagonal;
        while (x < end && front->old[(ptrdiff_t)x * front->direction] ==
                              front->new[(ptrdiff_t)(x - diagonal) * front->direction])
            x++;
        reach[diagonal] = x < end ? x : end;
    }
}

/* Returns true if a path of front has met one of other, and then its diagonal in ret. */
static bool meets(const struct front *front, const struct front *other, int width, int height,
                  int *ret)
{
    if ((width - height - front->low - other->low) % 2)
        return false;
    for (*ret = front->high; *ret >= front->low; *ret -= 2) {
        int opposite = width - height - *ret;
        if (opposite >= other->low && opposite <= other->high &&
            front->reach[*ret] + other->reach[opposite] >= width)
            return true;
    }
    return false;
}

static int progress_on(const struct front *front, int diagonal)
{
    return 2 * front->reach[diagonal] - diagonal; /* x + y */
}

static int best_diagonal(const struct front *front)
{
    int best = front->low;
    for (int diagonal = best; diagonal <= front->high; diagonal += 2)
        if (progress_on(front, diagonal) > progress_on(front, best))
            best = diagonal;
    return best;
}

/* Finds a point inside of box through which a short path leads. The sides of box are not empty, and
 * differ in their first and in their last line. */
static void find_middle(const struct text *texts, const struct box *box, int ret[SIDE_COUNT])
{
    enum { MIDDLE = SEARCH_EDITS_MAX + 2 };
    int reaches[2][2 * MIDDLE + 1];
    const int *old = texts[BEFORE].kinds, *new = texts[AFTER].kinds;
    int width = box->to[BEFORE] - box->from[BEFORE], height = box->to[AFTER] - box->from[AFTER];
    struct front fronts[2] = {
        {old + box->from[BEFORE], new + box->from[AFTER], 1, 0, 0, reaches[0] + MIDDLE},
        {old + box->to[BEFORE] - 1, new + box->to[AFTER] - 1, -1, 0, 0, reaches[1] + MIDDLE}};
    int turn = 0, diagonal = 0;
    fronts[0].reach[0] = fronts[1].reach[0] = 0;
    for (; turn < 2 * SEARCH_EDITS_MAX; turn++) {
        advance(&fronts[turn % 2], width, height);
        if (meets(&fronts[turn % 2], &fronts[1 - turn % 2], width, height, &diagonal))
            break;
    }
    if (turn == 2 * SEARCH_EDITS_MAX) {
        const int best[2] = {best_diagonal(&fronts[0]), best_diagonal(&fronts[1])};
        turn = progress_on(&fronts[1], best[1]) > progress_on(&fronts[0], best[0]);
        diagonal = best[turn];
    }
    int x = fronts[turn % 2].reach[diagonal], y = x - diagonal;
    CHECK(x + y > 0 && x + y < width + height);
    ret[BEFORE] = turn % 2 ? box->to[BEFORE] - x : box->from[BEFORE] + x;
    ret[AFTER] = turn % 2 ? box->to[AFTER] - y : box->from[AFTER] + y;
}

/* Drops the equal lines at both ends of box. Returns true if both sides still have lines. */
static bool shrink(const struct text *texts, struct box *box)
{
    const int *old = texts[BEFORE].kinds, *new = texts[AFTER].kinds;
    while (box->from[BEFORE] < box->to[BEFORE] && box->from[AFTER] < box->to[AFTER]) {
        if (old[box->from[BEFORE]] == new[box->from[AFTER]]) {
            box->from[BEFORE]++;
            box->from[AFTER]++;
        } else if (old[box->to[BEFORE] - 1] == new[box->to[AFTER] - 1]) {
            box->to[BEFORE]--;
            box->to[AFTER]--;
        } else {
            return true;
        }
    }
    return false;
}

static void search(struct text *texts)
{
    struct box box = {.to = {texts[BEFORE].searched_count, texts[AFTER].searched_count}};
    struct buf waiting = {0}; /* a stack of boxes */
    for (;;) {
        while (shrink(texts, &box)) {
            struct box second = box;
            find_middle(texts, &box, second.from);
            memcpy(box.to, second.from, sizeof box.to);
            buf_append(&waiting, bytes_of(&second, sizeof second));
        }
        for (int side = BEFORE; side < SIDE_COUNT; side++)
            for (int i = box.from[side]; i < box.to[side]; i++)
                texts[side].is_marked[texts[side].searched[i]] = true;
        if (!waiting.size)
            break;
        waiting.size -= sizeof box;
        memcpy(&box, waiting.data + waiting.size, sizeof box);
    }
    buf_release(&waiting);
}

/* ---- stage 3: moving the marks ---- */

/* The marked lines [start, end) of a text, which follow kept_count unmarked ones. */
struct block {
    struct text *text;
    int start, end, kept_count;
};

/* Moves block by one line up (-1) or down (1), if it then marks the same content. It absorbs a block
 * that it touches. */
static bool slide(struct block *block, int direction)
{
    struct text *text = block->text;
    int gained = direction < 0 ? block->start - 1 : block->end;
    int lost = direction < 0 ? block->end - 1 : block->start;
    if (gained < 0 || gained == text->count ||
        !bytes_equal(line_at(text, gained), line_at(text, lost)))
        return false;
    text->is_marked[gained] = true;
    text->is_marked[lost] = false;
    block->start += direction;
    block->end += direction;
    block->kept_count += direction;
    while (text->is_marked[block->start - 1])
        block->start--;
    while (text->is_marked[block->end])
        block->end++;
    return true;
}

/* Joins block with the neighbours that it can reach. It ends opposite to a block of the other text
 * if possible, so that the two read as a replacement, and otherwise as low as it can. has_block
 * tells whether the other text has a block after so many unmarked lines. */
static void place(struct block *block, const bool *has_block)
{
    int size, opposite;
    do {
        size = block->end - block->start;
        while (slide(block, -1))
            continue;
        opposite = 0;
        do
            opposite = has_block[block->kept_count] ? block->end : opposite;
        while (slide(block, 1));
    } while (size < block->end - block->start);
    while (opposite && block->end > opposite && slide(block, -1))
        continue;
}

static void place_blocks(struct text *text, const struct text *other, struct arena *arena)
{
    bool *has_block = ARENA_NEW_ARRAY(arena, bool, (size_t)other->count + 1);
    for (int i = 0, kept_count = 0; i < other->count; kept_count += !other->is_marked[i++])
        has_block[kept_count] |= other->is_marked[i];
    for (struct block block = {.text = text}; block.end < text->count;) {
        for (block.start = block.end; text->is_marked[block.end];)
            block.end++;
        if (block.end > block.start)
            place(&block, has_block);
        block.end++;
        block.kept_count++;
    }
}

/* ---- printing ---- */

static void append_range(char sign, int from, int to, struct buf *ret)
{
    if (to - from == 1)
        buf_append_format(ret, "%c%d ", sign, to);
    else
        buf_append_format(ret, "%c%d,%d ", sign, from + (to > from), to - from);
}

static void append_line(uint8_t sign, struct bytes line, struct buf *ret)
{
    buf_append_u8(ret, sign);
    buf_append(ret, line);
    if (line.data[line.size - 1] != '\n')
        buf_append(ret, BYTES_LITERAL("\n\\ No newline at end of file\n"));
}

static void append_hunk(const struct text *texts, const struct box *hunk, struct buf *ret)
{
    buf_append(ret, BYTES_LITERAL("@@ "));
    append_range('-', hunk->from[BEFORE], hunk->to[BEFORE], ret);
    append_range('+', hunk->from[AFTER], hunk->to[AFTER], ret);
    buf_append(ret, BYTES_LITERAL("@@\n"));
    for (int x = hunk->from[BEFORE], y = hunk->from[AFTER];
         x < hunk->to[BEFORE] || y < hunk->to[AFTER];) {
        if (texts[BEFORE].is_marked[x]) {
            append_line('-', line_at(&texts[BEFORE], x++), ret);
        } else if (texts[AFTER].is_marked[y]) {
            append_line('+', line_at(&texts[AFTER], y++), ret);
        } else {
            append_line(' ', line_at(&texts[BEFORE], x++), ret);
            y++;
        }
    }
}

/* Moves the positions at past the unmarked lines there, and returns their number. */
static int skip_kept(const struct text *texts, int at[SIDE_COUNT])
{
    int count = 0;
    for (; at[BEFORE] < texts[BEFORE].count && !texts[BEFORE].is_marked[at[BEFORE]] &&
           !texts[AFTER].is_marked[at[AFTER]];
         count++) {
        at[BEFORE]++;
        at[AFTER]++;
    }
    return count;
}

static bool is_at_end(const struct text *texts, const int at[SIDE_COUNT])
{
    return at[BEFORE] == texts[BEFORE].count && at[AFTER] == texts[AFTER].count;
}

/* Changes share a hunk if their lines of context touch. */
static void append_hunks(const struct text *texts, struct buf *ret)
{
    int at[SIDE_COUNT] = {0, 0}, kept = skip_kept(texts, at);
    while (!is_at_end(texts, at)) {
        int context = kept < CONTEXT_LINES ? kept : CONTEXT_LINES;
        struct box hunk = {.from = {at[BEFORE] - context, at[AFTER] - context}};
        do {
            for (int side = BEFORE; side < SIDE_COUNT; side++)
                while (texts[side].is_marked[at[side]])
                    at[side]++;
            kept = skip_kept(texts, at);
        } while (kept <= 2 * CONTEXT_LINES && !is_at_end(texts, at));
        for (int side = BEFORE; side < SIDE_COUNT; side++)
            hunk.to[side] = at[side] - (kept > CONTEXT_LINES ? kept - CONTEXT_LINES : 0);
        append_hunk(texts, &hunk, ret);
    }
}

bool hunks_is_binary(struct bytes content)
{
    return content.size && memchr(content.data, 0, content.size);
}

void hunks_append(struct bytes before, struct bytes after, struct buf *ret)
{
    struct arena arena = {0};
    struct text texts[SIDE_COUNT] = {text_of(before, &arena), text_of(after, &arena)};
    select_lines(texts, &arena);
    search(texts);
    place_blocks(&texts[BEFORE], &texts[AFTER], &arena);
    place_blocks(&texts[AFTER], &texts[BEFORE], &arena);
    append_hunks(texts, ret);
    arena_release(&arena);
}
