# A result with --key, --git and files, for a tracked and an untracked source.  Written by 7cdb036.
export DCACHE_STORE=$PWD/store
mkdir sources
cd sources || exit
git init -q
echo 1 | tee tracked >untracked
git add tracked
dcache run 3650d --key site --git . --output site -- sh -c 'mkdir site; echo old >site/page'
rm -rf .git site
cd ..
