#!/bin/sh
# A snapshot checks every folder from the root of the mount down, wherever .snapshot is entered.
# A user needs permission both at the old revision and now. fs/special/past_access.h has all rules. Here, a file is
# "open" if user 1000 may read it, and "closed" otherwise.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command setpriv setfacl
chmod 755 "$work"

as() {
    user=$1
    shift
    setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
}
denied() { fails_with 'permission denied' as 1000 "$@"; }

# cp -a keeps each folder private until it is complete.
check_imported() {
    cd "$mnt"
    mkdir -p "$work/import/sub" "$work/import/private"
    echo first | tee "$work/import/edited" "$work/import/sub/removed" >"$work/import/private/key"
    chmod -R a+rX "$work/import" && chmod 700 "$work/import/private"
    cp -a "$work/import" .
    echo second | tee import/edited >import/private/key
    chmod 755 import/private
    rm -r import/sub
    versions() { as 1000 sh -c "cat .snapshot/@history/import/$1/*" | xargs; }
    is "the versions of an imported file" "$(versions edited)" "first second"
    is "those of a removed one" "$(versions sub/removed)" first
    echo third >import/private/key
    # "first" existed only while its folder was closed. "second" was still the content when the folder was opened.
    is "those that were readable at some time" "$(versions private/key)" "second third"
}

check_folders() {
    cd "$mnt"
    mkdir -m 1777 top
    cd top
    for name in opened moved acl public closed_later; do
        mkdir -p "$name/a/b"
        echo "$name" >"$name/a/b/key"
    done
    chmod 700 opened moved acl
    setfacl -m u:1001:x acl
    old=$(revision)
    setfacl -b acl
    chmod 755 opened acl
    mv moved elsewhere
    as 1000 mkdir -p moved/a/b
    chmod 700 closed_later

    # These folders were closed at $old. It does not help that their paths are open now.
    for name in opened moved acl; do
        denied cat "$mnt/.snapshot/$old/top/$name/a/b/key"
        denied cat "$name/a/.snapshot/$old/b/key"
        denied cat "$name/a/b/.snapshot/$old/key"
        denied ls "$name/a/b/.snapshot/$old"
    done
    denied stat "opened/a/.snapshot/$old"
    is "a user whom the old ACL names" "$(as 1001 cat "acl/a/b/.snapshot/$old/key")" acl
    is "a path that was always open" "$(as 1000 cat "public/a/b/.snapshot/$old/key")" public
    is "a closed path, for root" "$(cat "opened/a/b/.snapshot/$old/key")" opened

    # The kernel does not walk the folders above a working directory or a descriptor.
    cd "$mnt/.snapshot/$old/top/opened/a/b"
    denied cat key
    denied ls
    cd "$mnt/top/closed_later/a/b"
    is "the live file" "$(as 1000 cat key)" closed_later
    denied cat ".snapshot/$old/key"
    cd /
    denied cat /proc/self/fd/3/key 3<"$mnt/top/opened/a/b/.snapshot/$old"

    # The root of the mount counts too.
    chmod 700 "$mnt"
    old=$(revision)
    chmod 755 "$mnt"
    denied cat "$mnt/top/public/a/b/.snapshot/$old/key"
}

# A listing lets the kernel keep the attributes of its names, which all users share.
check_listed() {
    cd "$mnt"
    mkdir -p listed/open/sub listed/closed/sub listed/acl listed/replaced
    for name in open open/sub closed closed/sub acl replaced; do echo x >"listed/$name/f"; done
    chmod 700 listed/closed
    past=$mnt/.snapshot/$(revision)/listed
    chmod 755 listed/closed
    setfacl -m u:1000:- listed/acl
    ls -lR "$past" "listed/closed/sub/.snapshot/$(basename "${past%/*}")" >/dev/null
    denied stat "listed/closed/sub/.snapshot/$(basename "${past%/*}")/f"
    denied stat "$past/acl/f"
    is "a file that was always public" "$(as 1000 stat -c %s "$past/open/sub/f")" 2
    chmod 700 listed/open
    denied stat "$past/open/f"
    denied stat "$past/open/sub/f"
    ls -lR "$past" >/dev/null
    denied stat "$past/open/sub/f"
    rm -r listed/replaced
    ls -lR "$past" >/dev/null
    mkdir -m 700 listed/replaced
    denied stat "$past/replaced/f"

    # Cached names go with their folder, and with their revision.
    old=$(revision)
    ls -lR "listed/.snapshot/$old" >/dev/null
    mv listed renamed
    fails_with 'no such file' stat "renamed/.snapshot/$old/open/f"
    ls -lR "$past" >/dev/null
    concordfs compact "$(revision)" >/dev/null
    fails_with 'no such file' stat "$past/open/f"
    fails_with 'no such file' cat "$past/open/f"
}

# Closing a file or its folder also closes the other names that its content has had.
# Each case has a word of its own as its content, and "readable" lists the words that the user finds in any old version.
#
#   secret-        its other names                                      is closed by
#   sed            the temporary files of sed -i, and "sed" itself      chmod of its last name, "renamed"
#   acl            the temporary files of sed -i                        an ACL that excludes the user
#   vim            those, a backup and a swap file                      chown and chmod
#   .hidden        a swap file                                          chmod
#   aside          "previous", under which it was deleted               chmod of the next file at "aside"
#   linked         its first link, which is removed                     chmod of its other link, "second"
#   staged         staged/f, in a folder that stays open                chmod of the folder to which it was moved
#   tree/f         the old name of its folder                           chmod of the renamed folder
#   removed        the same, but it was deleted before the rename       the same
#   open           the temporary files of sed -i                        nothing
check_former_names() {
    mkdir "$mnt/former" "$mnt/former/staged" "$mnt/former/dir" "$mnt/former/tree"
    cd "$mnt/former"
    for name in sed acl vim aside linked open tree/f .hidden; do echo "secret-$name" >"$name"; done
    for _ in 1 2; do sed -i 's/$/!/' sed acl vim open; done
    for _ in 1 2; do
        cp vim .vim.swp && mv vim vim~ && cp vim~ vim && rm vim~ .vim.swp
    done
    cp .hidden .hidden.swp && rm .hidden.swp
    mv aside previous && echo new >aside && rm previous
    ln linked second && rm linked
    echo secret-staged >staged/f && mv staged/f dir/f
    echo secret-removed >tree/removed && rm tree/removed
    mv tree moved
    mv sed renamed
    # Neither a private temporary file nor its reused name closes a public file.
    (umask 077 && echo public-first >tmp) && mv tmp first && chmod 644 first
    (umask 077 && echo private >tmp) && mv tmp private
    rm first
    readable() { as 1000 sh -c 'grep -rhos "^[a-z]*-[a-z./]*" .snapshot/*_r*/ .snapshot/@history' | sort -u | xargs; }
    # The ten words of the table, and public-first.
    is "what is open" "$(readable | wc -w)" 11
    chmod 600 renamed aside second .hidden
    chown 1 vim && chmod 640 vim
    setfacl -m u:1000:- acl
    chmod 700 dir moved
    is "what stays open" "$(readable)" "public-first secret-open"
    # The file was not written while it was closed, so its old versions open again.
    chmod 644 renamed
    is "what is opened again" "$(readable)" "public-first secret-open secret-sed"
    cd /
}

# If a file is closed, written and opened again, the write may have removed a secret. So its earlier versions stay closed
# to the users who had lost access. As above, each case has a word. Those with "secret-" must stay closed:
#
#   sed, key       closed by chmod; key was put by a client, and had only the default mode
#   acl            closed by an ACL
#   owner          the user owned it with mode 600, and has lost it by chown. Only the owner after a change is exempt
#   moved          closed while it had another name
#   swap, typed    its swap file stays open, and is written while the file is closed
#
# Those with "public-" must be open again:
#
#   unwritten      it was not written while it was closed
#   own            it was written while it was closed, but the user was its owner all the time
#   narrowed       mode 604 never excluded the user
#   mktemp, new    replaced by a private file. The mode with which a file arrives at a name is no change
#   dir/f          only its folder was closed, and the rule does not apply to folders
check_reopened() {
    mkdir "$mnt/reopened" "$mnt/reopened/dir"
    cd "$mnt/reopened"
    concordfs put /reopened/key secret-key >/dev/null
    for name in sed swap acl owner moved; do echo "secret-$name" >"$name"; done
    for name in mktemp narrowed own unwritten dir/f; do echo "public-$name" >"$name"; done
    chown 1000 own
    chown 1000 owner && chmod 600 owner
    sed -i 's/$/!/' sed
    cp swap .swap.swp
    mv moved aside
    readable() { as 1000 sh -c 'grep -rhos "^[a-z]*-[a-z./]*" .snapshot/*_r*/ .snapshot/@history' | sort -u | xargs; }
    # The six secret and five public words so far.
    is "what is open at first" "$(readable | wc -w)" 11
    # Close the files.
    chmod 600 sed swap key aside unwritten
    chmod 700 dir
    chmod 000 own
    chmod 604 narrowed
    chown 1 owner
    setfacl -m u:1000:- acl
    # Write most of them.
    echo secret-typed >>.swap.swp && rm .swap.swp
    mv aside moved
    sed -i 's/.*/clean/' sed swap key moved acl owner dir/f
    echo clean | tee own narrowed >/dev/null
    (umask 077 && echo public-new >tmp) && mv tmp mktemp && chown 1 mktemp
    # Open all of them again.
    setfacl -b acl
    chmod 644 sed swap key moved acl owner own narrowed mktemp unwritten
    chmod 755 dir
    # Root fills the caches of the kernel, which must not let the user in.
    ls -lR .snapshot/*_r*/ >/dev/null
    is "what is open again" "$(readable)" \
        "public-dir/f public-mktemp public-narrowed public-new public-own public-unwritten"
    is "a new version" "$(as 1000 cat ".snapshot/$(revision)/sed" ".snapshot/$(revision)/dir/f" | xargs)" "clean clean"
    cd /
}

start_mount -o allow_other
check_former_names
check_reopened
check_listed
check_imported
check_folders
mkdir -m 700 "$mnt/outer"
mkdir "$mnt/outer/inner"
stop_mount

# A closed folder above the prefix is not part of the mount.
start_mount -o allow_other,prefix=/outer/inner/
check_folders
finish
