resource git {
    device minor 8;
    meta-disk internal;
    options { auto-promote no; quorum majority; }
    on alice { node-id 0; disk /dev/vg0/git; address 198.51.100.1:7708; }
    on bob   { node-id 1; disk /dev/vg0/git; address 198.51.100.2:7708; }
    on carol { node-id 2; disk none;         address 198.51.100.3:7708; }
    connection-mesh { hosts alice bob carol; }
}
